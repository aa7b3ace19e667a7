pkg_check_modules(NODE_JSON REQUIRED IMPORTED_TARGET json-c)
pkg_check_modules(NODE_CRYPTO REQUIRED IMPORTED_TARGET libcrypto)
pkg_check_modules(NODE_PCRE REQUIRED IMPORTED_TARGET libpcre2-8)
pkg_check_modules(NODE_SYSTEMD REQUIRED IMPORTED_TARGET libsystemd)
pkg_check_modules(NODE_JOSE REQUIRED IMPORTED_TARGET cjose jansson)

file(GLOB core CONFIGURE_DEPENDS core/*.c core/proof/*.c)
atl_core(node_agent_core ${core} LIBS atl_references atl_identity atl_proto PkgConfig::NODE_CRYPTO PkgConfig::NODE_JSON PkgConfig::NODE_PCRE)
target_include_directories(node_agent_core PUBLIC ${CMAKE_CURRENT_SOURCE_DIR})

file(GLOB sources CONFIGURE_DEPENDS *.c program/*.c system/*.c certificate/*.c notify/*.c health/*.c upgrade/*.c
  proof/*.c)
list(FILTER sources EXCLUDE REGEX "/mime\\.c$")
# jansson, which cjose uses, shares two names with json-c. Our calls must reach json-c, so it comes first.
atl_service(node-agent ${sources}
  LIBS PkgConfig::NODE_JSON node_agent_core atl_http_client atl_client atl_unit_bus atl_proto
  PkgConfig::NODE_SYSTEMD PkgConfig::NODE_JOSE)

add_executable(atoll-acme-responder certificate/responder/main.c)
target_link_libraries(atoll-acme-responder PRIVATE atl_http_server atl_flags)
atl_program(atoll-acme-responder)
add_dependencies(atoll-node-agent atoll-acme-responder)
install(TARGETS atoll-acme-responder RUNTIME DESTINATION libexec/atoll)

add_subdirectory(tests)

pkg_check_modules(GMIME REQUIRED gmime-3.0) # only the headers; see notify/mime.c
atl_library(node_agent_mime notify/mime.c LIBS atl_os)
target_include_directories(node_agent_mime PUBLIC .)
target_include_directories(node_agent_mime SYSTEM PRIVATE ${GMIME_INCLUDE_DIRS})
target_link_libraries(atoll-node-agent PRIVATE node_agent_mime)
