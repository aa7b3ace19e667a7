# Each service gets this library through atl_io.
file(GLOB sources CONFIGURE_DEPENDS *.c)
list(FILTER sources EXCLUDE REGEX "unit_bus")
atl_library(atl_tool ${sources} LIBS atl_os atl_pure)
target_link_libraries(atl_io PUBLIC atl_tool)

pkg_check_modules(TOOL_SYSTEMD REQUIRED IMPORTED_TARGET libsystemd)
atl_library(atl_unit_bus unit_bus.c LIBS atl_tool PkgConfig::TOOL_SYSTEMD)
