// A mutex between processes of which the kernel tells when the thread that holds it has ended.
//
// A process that waits for that end only reads the mutex. If it were killed in pthread_mutex_lock, the kernel would compare
// the owner's thread id with its own, and mark the owner as dead if they were equal (handle_futex_death). In two PID
// namespaces they can be equal.
#pragma once

#include <linux/futex.h>
#include <pthread.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <sys/types.h>
#include <time.h>
#include <unistd.h>

#include <cerrno>
#include <new>

#include "runtime/apart.hpp"

namespace vswim::runtime {

class RobustMutex {
 public:
  RobustMutex() {
    pthread_mutexattr_t kind;
    pthread_mutexattr_init(&kind);
    pthread_mutexattr_setpshared(&kind, PTHREAD_PROCESS_SHARED);
    pthread_mutexattr_setrobust(&kind, PTHREAD_MUTEX_ROBUST);
    pthread_mutex_init(&mutex_, &kind);
    pthread_mutexattr_destroy(&kind);
  }
  void lock() {
    pthread_mutex_lock(&mutex_);
    __atomic_fetch_or(&mutex_.__data.__lock, FUTEX_WAITERS, __ATOMIC_SEQ_CST);  // or the kernel wakes nobody
  }
  // Waits for who has it. True: that thread has ended.
  bool inherit() { return pthread_mutex_lock(&mutex_) == EOWNERDEAD; }
  // Until no thread of that process has it. The kernel tells at once, unless its list of what a thread holds is
  // spoiled, as by a server that crashes and tests its memory: so whoever waits looks for the process, too.
  void outlive(pid_t process) const {
    while (!is_free_within(look_interval_s) && !has_ended(process)) continue;
  }
  // It was never locked, or its owner has ended. A signal may shorten the wait.
  bool is_free_within(int seconds) const {
    const timespec limit{seconds, 0};
    if (const int seen = word(); (seen & FUTEX_TID_MASK) != 0)
      syscall(SYS_futex, &mutex_.__data.__lock, FUTEX_WAIT, seen, &limit, nullptr, 0);
    return (word() & FUTEX_TID_MASK) == 0;
  }
  bool is_held() {
    const int answer = pthread_mutex_trylock(&mutex_);
    if (answer == 0 || answer == EOWNERDEAD) pthread_mutex_unlock(&mutex_);
    return answer == EBUSY;
  }

 private:
  static constexpr int look_interval_s = 5;
  int word() const { return __atomic_load_n(&mutex_.__data.__lock, __ATOMIC_SEQ_CST); }

  pthread_mutex_t mutex_;
};

// Memory that this process shares with those it forks; it stays as long as one of them. Null without.
template <class Value>
Value* share() {
  void* const place = mmap(nullptr, sizeof(Value), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
  return place == MAP_FAILED ? nullptr : new (place) Value;
}

// From now on no child has it.
template <class Value>
void stop_sharing(Value* value) {
  madvise(value, sizeof(Value), MADV_DONTFORK);
}

}  // namespace vswim::runtime
