// Keeps this library's threads out of the server's allocator. The loader would take a thread's variables from it, and jemalloc
// answers a thread's first call with an arena, whose statistics the server then gathers ten times a second.
//
// A library with a TLS descriptor gets its variables from the room that glibc keeps in every thread, if there is some left, and else
// as before. (The model initial-exec would fail to load then.) Compilers for other processors write descriptors anyway. This one
// is for the loader to see, and never runs.
#if defined(__x86_64__)
asm(R"(
  .pushsection .tbss, "awT", @nobits
described: .zero 1
  .popsection
  .pushsection .text.static_tls, "ax", @progbits
  .globl ask_for_static_tls
ask_for_static_tls:
  leaq described@tlsdesc(%rip), %rax
  call *described@tlscall(%rax)
  ret
  .popsection
)");
#endif
