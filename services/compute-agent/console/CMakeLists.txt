# Consoles.
target_sources(atoll-compute-agent PRIVATE exec.c exec_ct.c exec_vm.c link.c rpc_exec.c revoke.c rpc_open.c rpc_sendkey.c rpc_tickets.c sessions.c
  source.c task.c)
target_link_libraries(atoll-compute-agent PRIVATE atl_console)

# Only this helper links the libraries that draw a terminal and serve it as a screen.
pkg_check_modules(TERMINAL_SCREEN REQUIRED IMPORTED_TARGET vterm libvncserver spice-server)
add_executable(atoll-terminal-screen terminal-screen/font.c terminal-screen/main.c terminal-screen/screen.c
  terminal-screen/spice_display.c terminal-screen/spice_keyboard.c terminal-screen/spice_server.c terminal-screen/vnc.c)
target_link_libraries(atoll-terminal-screen PRIVATE atl_pure atl_flags PkgConfig::TERMINAL_SCREEN)
atl_program(atoll-terminal-screen)
install(TARGETS atoll-terminal-screen RUNTIME DESTINATION libexec/atoll)
