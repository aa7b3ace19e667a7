# Every proto becomes protobuf-c code and, through tools/protoc-gen-atoll, the tables of pure/codec/contract.h.
pkg_check_modules(PROTOBUFC REQUIRED IMPORTED_TARGET GLOBAL libprotobuf-c)
find_program(PROTOC protoc REQUIRED)
find_program(PROTOC_C protoc-c REQUIRED)
set(GEN ${CMAKE_BINARY_DIR}/gen)
file(MAKE_DIRECTORY ${GEN})
file(GLOB_RECURSE protos RELATIVE ${CMAKE_CURRENT_SOURCE_DIR} CONFIGURE_DEPENDS atoll/*.proto)
list(SORT protos)
set(sources)
set(tables ${GEN}/method_types.h)
set(plugin ${CMAKE_SOURCE_DIR}/tools/protoc-gen-atoll)
file(GLOB plugin_modules CONFIGURE_DEPENDS ${CMAKE_SOURCE_DIR}/tools/contract/*.py)
# Only the generator reads the options. No C file includes them, so a new option compiles nothing again.
set(message_protos ${protos})
list(FILTER message_protos EXCLUDE REGEX "^atoll/api/")
foreach(proto ${message_protos})
  string(REGEX REPLACE "\\.proto$" "" stem ${proto})
  add_custom_command(OUTPUT ${GEN}/${stem}.pb-c.c ${GEN}/${stem}.pb-c.h
    COMMAND ${PROTOC_C} -I${CMAKE_CURRENT_SOURCE_DIR} -I/usr/include --c_out=${GEN} ${proto}
    COMMAND sed -i "\\|^#include \"atoll/api/|d" ${GEN}/${stem}.pb-c.h
    DEPENDS ${proto} VERBATIM)
  list(APPEND sources ${GEN}/${stem}.pb-c.c)
  list(APPEND tables ${GEN}/${stem}.atl.c ${GEN}/${stem}.atl.h ${GEN}/${stem}.msg.h)
endforeach()
# The generator writes all its files in each run. Only the changed ones are copied, so that Ninja compiles no more than it must.
set(STAGE ${CMAKE_BINARY_DIR}/gen-stage)
file(MAKE_DIRECTORY ${STAGE})
add_custom_command(OUTPUT ${tables} ${GEN}/contract.atl.c ${GEN}/openapi.json ${GEN}/contract.json
  ${GEN}/marks.atl.c ${GEN}/marks.json ${GEN}/reference.json ${GEN}/web/api.ts ${GEN}/web/methods.json ${GEN}/web/forms.api.json
  ${GEN}/web/rights.json ${GEN}/web/storage-types.json ${GEN}/web/thresholds.json ${GEN}/workers.atl.c ${GEN}/workers.atl.h
  COMMAND ${PROTOC} -I${CMAKE_CURRENT_SOURCE_DIR} -I/usr/include --plugin=protoc-gen-atoll=${plugin}
          --atoll_out=${STAGE} ${protos}
  COMMAND ${CMAKE_COMMAND} -DFROM=${STAGE} -DTO=${GEN} -P ${CMAKE_SOURCE_DIR}/tools/cmake/CopyChanged.cmake
  WORKING_DIRECTORY ${CMAKE_CURRENT_SOURCE_DIR} DEPENDS ${protos} ${plugin} ${plugin_modules}
  ${CMAKE_SOURCE_DIR}/common/pure/storage/storage_types.c ${CMAKE_SOURCE_DIR}/services/node-agent/core/check_table.h
  COMMENT "Generating the contract" VERBATIM)

add_custom_target(atl_contract DEPENDS ${GEN}/openapi.json)

# The code of each package compiles as one unit.
set(packages ${message_protos})
list(TRANSFORM packages REPLACE "^atoll/([^/]+)/.*" "\\1")
list(REMOVE_DUPLICATES packages)
set(units)
foreach(package ${packages})
  set(files ${sources} ${tables})
  list(FILTER files INCLUDE REGEX "/atoll/${package}/[^/]+/[^/]+\\.c$")
  set_source_files_properties(${files} PROPERTIES HEADER_FILE_ONLY ON)
  list(TRANSFORM files REPLACE ".*/(atoll/${package}/.*)" "#include \"\\1\"\n")
  string(JOIN "" text ${files})
  file(CONFIGURE OUTPUT ${GEN}/${package}-unit.c CONTENT "${text}" @ONLY)
  list(APPEND units ${GEN}/${package}-unit.c)
endforeach()

add_library(atl_proto STATIC ${units} ${sources} ${tables} ${GEN}/contract.atl.c ${GEN}/marks.atl.c
  ${GEN}/workers.atl.c)
target_link_libraries(atl_proto PUBLIC PkgConfig::PROTOBUFC PRIVATE atl_base_flags)
target_include_directories(atl_proto PUBLIC ${GEN} PRIVATE ${CMAKE_SOURCE_DIR}/common)
target_compile_options(atl_proto PRIVATE -w)
add_dependencies(atl_proto atl_contract)

# The sanitizers make the contract 20 MiB large. Hundreds of tests and fuzzers share one copy, which they link much faster.
if(ATL_FUZZ)
  add_library(atl_proto_shared SHARED $<TARGET_OBJECTS:atl_proto>)
  target_link_libraries(atl_proto_shared PRIVATE PkgConfig::PROTOBUFC atl_base_flags)
else()
  add_library(atl_proto_shared INTERFACE)
endif()

add_test(NAME unit.generator COMMAND /usr/bin/python3 ${CMAKE_SOURCE_DIR}/tools/contract/tests/test_generator.py)
set_tests_properties(unit.generator PROPERTIES LABELS unit TIMEOUT 600)
atl_unit_test(test_builders ${CMAKE_SOURCE_DIR}/tools/contract/tests/test_builders.c LIBS atl_pure atl_proto)
