# Every proto becomes protobuf-c code and, through tools/protoc-gen-atoll, the tables of pure/contract.h.
pkg_check_modules(PROTOBUFC REQUIRED IMPORTED_TARGET GLOBAL libprotobuf-c)
find_program(PROTOC protoc REQUIRED)
find_program(PROTOC_C protoc-c REQUIRED)
set(GEN ${CMAKE_BINARY_DIR}/gen)
file(MAKE_DIRECTORY ${GEN})
file(GLOB_RECURSE protos RELATIVE ${CMAKE_CURRENT_SOURCE_DIR} CONFIGURE_DEPENDS atoll/*.proto)
list(SORT protos)
set(sources)
set(tables)
set(plugin ${CMAKE_SOURCE_DIR}/tools/protoc-gen-atoll)
file(GLOB plugin_modules CONFIGURE_DEPENDS ${CMAKE_SOURCE_DIR}/tools/contract/*.py)
foreach(proto ${protos})
  string(REGEX REPLACE "\\.proto$" "" stem ${proto})
  add_custom_command(OUTPUT ${GEN}/${stem}.pb-c.c ${GEN}/${stem}.pb-c.h
    COMMAND ${PROTOC_C} -I${CMAKE_CURRENT_SOURCE_DIR} -I/usr/include --c_out=${GEN} ${proto}
    DEPENDS ${proto} VERBATIM)
  list(APPEND sources ${GEN}/${stem}.pb-c.c)
  if(NOT stem MATCHES "^atoll/api/")
    list(APPEND tables ${GEN}/${stem}.atl.c ${GEN}/${stem}.atl.h ${GEN}/${stem}.msg.h)
  endif()
endforeach()
add_custom_command(OUTPUT ${GEN}/google/protobuf/descriptor.pb-c.c ${GEN}/google/protobuf/descriptor.pb-c.h
  COMMAND ${PROTOC_C} -I/usr/include --c_out=${GEN} google/protobuf/descriptor.proto VERBATIM)
list(APPEND sources ${GEN}/google/protobuf/descriptor.pb-c.c)
# The generator writes all its files in each run. Only the changed ones are copied, so that Ninja compiles no more than it must.
set(STAGE ${CMAKE_BINARY_DIR}/gen-stage)
file(MAKE_DIRECTORY ${STAGE})
add_custom_command(OUTPUT ${tables} ${GEN}/contract.atl.c ${GEN}/openapi.json ${GEN}/contract.json
  ${GEN}/reference.json ${GEN}/web/api.ts ${GEN}/web/methods.json ${GEN}/web/forms.api.json
  COMMAND ${PROTOC} -I${CMAKE_CURRENT_SOURCE_DIR} -I/usr/include --plugin=protoc-gen-atoll=${plugin}
          --atoll_out=${STAGE} ${protos}
  COMMAND ${CMAKE_COMMAND} -DFROM=${STAGE} -DTO=${GEN} -P ${CMAKE_SOURCE_DIR}/tools/cmake/CopyChanged.cmake
  WORKING_DIRECTORY ${CMAKE_CURRENT_SOURCE_DIR} DEPENDS ${protos} ${plugin} ${plugin_modules}
  COMMENT "Generating the contract" VERBATIM)

add_custom_target(atl_contract DEPENDS ${GEN}/openapi.json)

add_library(atl_proto STATIC ${sources} ${tables} ${GEN}/contract.atl.c)
target_link_libraries(atl_proto PUBLIC PkgConfig::PROTOBUFC PRIVATE atl_base_flags)
target_include_directories(atl_proto PUBLIC ${GEN} PRIVATE ${CMAKE_SOURCE_DIR}/common)
target_compile_options(atl_proto PRIVATE -w)
add_dependencies(atl_proto atl_contract)

add_test(NAME unit.generator COMMAND /usr/bin/python3 ${CMAKE_SOURCE_DIR}/tools/contract/tests/test_generator.py)
set_tests_properties(unit.generator PROPERTIES LABELS unit TIMEOUT 600)
atl_unit_test(test_builders ${CMAKE_SOURCE_DIR}/tools/contract/tests/test_builders.c LIBS atl_pure atl_proto)
