# The manual as HTML. The script returns at once when no input changed.
add_custom_target(manual ALL
  COMMAND ${CMAKE_SOURCE_DIR}/tools/build-manual --build-dir=${CMAKE_BINARY_DIR} --atoll=$<TARGET_FILE:atoll>
  COMMENT "Building the manual" VERBATIM)
add_dependencies(manual atoll atl_contract)
add_dependencies(programs manual)

# A package has the manual in the gateway's folder, and a link to it among its documents.
file(CREATE_LINK ../../atoll/web/docs ${CMAKE_CURRENT_BINARY_DIR}/html SYMBOLIC)
function(atl_install_manual component package)
  install(DIRECTORY ${CMAKE_BINARY_DIR}/web/docs DESTINATION share/atoll/web COMPONENT ${component})
  install(FILES ${CMAKE_CURRENT_BINARY_DIR}/html DESTINATION share/doc/${package} COMPONENT ${component})
endfunction()
atl_install_manual(node atoll)
atl_install_manual(associate atoll-associate)

add_test(NAME unit.manual COMMAND /usr/bin/python3 ${CMAKE_CURRENT_SOURCE_DIR}/tests/test_manual.py)
set_tests_properties(unit.manual PROPERTIES LABELS unit TIMEOUT 600)
