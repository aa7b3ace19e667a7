
pkg_check_modules(GMIME REQUIRED gmime-3.0) # only the headers; see mime.c
atl_library(node_agent_mime mime.c LIBS atl_os)
target_include_directories(node_agent_mime PUBLIC ..)
target_include_directories(node_agent_mime SYSTEM PRIVATE ${GMIME_INCLUDE_DIRS})
target_link_libraries(atoll-node-agent PRIVATE node_agent_mime)
