# The web page. build.py finds its tools itself and returns at once when nothing changed.
set(ATL_WEB_MODULES "" CACHE PATH "A node_modules folder with the packages of the web page; empty: fetch them with npm")
option(ATL_WEB "Build the web page" ON)

# All presets share one copy of the packages.
get_filename_component(parent ${CMAKE_BINARY_DIR} DIRECTORY)
if(parent STREQUAL "${CMAKE_SOURCE_DIR}/build")
  set(packages ${parent}/web-packages)
else()
  set(packages ${CMAKE_BINARY_DIR}/web-packages)
endif()
set(build /usr/bin/python3 ${CMAKE_CURRENT_SOURCE_DIR}/build.py --build-dir=${CMAKE_BINARY_DIR} --packages=${packages}
  --modules=${ATL_WEB_MODULES})

add_custom_target(web-types COMMAND ${build} types VERBATIM)
add_custom_target(web-lint COMMAND ${build} lint VERBATIM)
add_custom_target(web-archive COMMAND ${build} archive VERBATIM)
add_custom_target(web-fake COMMAND ${build} fake VERBATIM)
add_dependencies(web-types atl_contract)
add_dependencies(web-fake atl_contract)

if(ATL_WEB)
  add_custom_target(web ALL COMMAND ${build} page COMMENT "Building the web page" VERBATIM)
  add_dependencies(web atl_contract)
  add_dependencies(programs web)
  add_test(NAME unit.web_core COMMAND ${build} test)
  set_tests_properties(unit.web_core PROPERTIES LABELS unit TIMEOUT 600)
  install(DIRECTORY ${CMAKE_BINARY_DIR}/web DESTINATION share/atoll OPTIONAL)
  install(FILES ${CMAKE_BINARY_DIR}/web-notices.txt DESTINATION share/doc/atoll OPTIONAL)
  install(DIRECTORY ${CMAKE_BINARY_DIR}/web DESTINATION share/atoll OPTIONAL COMPONENT associate)
  install(FILES ${CMAKE_BINARY_DIR}/web-notices.txt DESTINATION share/doc/atoll-associate OPTIONAL COMPONENT associate)
endif()

add_test(NAME unit.web_catalogues COMMAND /usr/bin/python3 ${CMAKE_CURRENT_SOURCE_DIR}/tests/test_catalogues.py)
set_tests_properties(unit.web_catalogues PROPERTIES LABELS unit TIMEOUT 600 ENVIRONMENT ATL_BUILD_DIR=${CMAKE_BINARY_DIR})
