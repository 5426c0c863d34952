// Keeps the module's static objects alive until the process is gone. The server calls exit() on many errors without telling its
// modules, and some threads are never joined because they may be waiting for a disk or a name server. Those threads would use objects
// that exit() has destroyed. The linker calls this function to register a destructor (--wrap in cmake/products.cmake).

// NOLINTNEXTLINE(bugprone-reserved-identifier): the linker prescribes this name
extern "C" int __wrap___cxa_atexit(void (*)(void*), void*, void*) { return 0; }
