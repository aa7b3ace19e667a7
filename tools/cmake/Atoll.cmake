# Flags and the few functions every folder uses: atl_library, atl_core, atl_service, atl_unit_test, atl_fuzzer.
set(oldest_GNU 16)
set(oldest_Clang 22)
if(NOT DEFINED oldest_${CMAKE_C_COMPILER_ID} OR CMAKE_C_COMPILER_VERSION VERSION_LESS oldest_${CMAKE_C_COMPILER_ID})
  message(FATAL_ERROR "Atoll needs GCC ${oldest_GNU} or clang ${oldest_Clang}, or later, but ${CMAKE_C_COMPILER} is "
    "${CMAKE_C_COMPILER_ID} ${CMAKE_C_COMPILER_VERSION}. Put a newer one first in PATH, and remove ${CMAKE_BINARY_DIR}.")
endif()
set(CMAKE_C_STANDARD 23)
set(CMAKE_C_STANDARD_REQUIRED ON)
set(CMAKE_C_EXTENSIONS ON)
set(CMAKE_POSITION_INDEPENDENT_CODE ON)

set(ATL_SANITIZE "" CACHE STRING "Sanitizers: address,undefined or thread")
option(ATL_WERROR "Treat warnings as errors; the tests set this" OFF)
option(ATL_COVERAGE "Count executed lines" OFF)
option(ATL_ANALYZE "Build with gcc -fanalyzer" OFF)
option(ATL_UNITS "Compile the sources of a folder together" ON)
option(ATL_FUZZ "Build the libFuzzer programs (needs clang, lld and ATL_SANITIZE)" OFF)

# Only a new build folder looks for ccache. Adding it later would change each command, and so compile everything again.
if(NOT DEFINED CACHE{ATL_CCACHE})
  find_program(ATL_CCACHE ccache)
endif()
if(ATL_CCACHE)
  set(CMAKE_C_COMPILER_LAUNCHER ${ATL_CCACHE})
endif()
find_package(PkgConfig REQUIRED)

# Warnings for our own code; generated code takes only the base target.
add_library(atl_base_flags INTERFACE)
target_compile_definitions(atl_base_flags INTERFACE _GNU_SOURCE)
target_compile_options(atl_base_flags INTERFACE -fno-omit-frame-pointer -ffunction-sections -fdata-sections
  -fstrict-flex-arrays=3)
target_link_options(atl_base_flags INTERFACE -Wl,--gc-sections -Wl,--as-needed)
if(CMAKE_BUILD_TYPE STREQUAL "RelWithDebInfo")
  set(CMAKE_C_FLAGS_RELWITHDEBINFO "-O2 -g1") # enough for backtraces and profiles
  if(NOT CMAKE_C_COMPILER_ID STREQUAL GNU)
    message(FATAL_ERROR "Build the release with GCC, because clang lacks -fhardened.")
  endif()
  # The hardening that OpenSSF recommends for production. tools/check-hardening reads it from the programs.
  target_compile_options(atl_base_flags INTERFACE -fhardened -fzero-init-padding-bits=all -fno-strict-aliasing
    -fno-strict-overflow -fno-delete-null-pointer-checks)
  target_link_options(atl_base_flags INTERFACE -Wl,-z,relro,-z,now,-z,noexecstack
    $<$<STREQUAL:$<TARGET_PROPERTY:TYPE>,EXECUTABLE>:-pie>)
  # Builds in different folders give equal programs. The last matching prefix counts.
  add_compile_options(-ffile-prefix-map=${CMAKE_SOURCE_DIR}=. -ffile-prefix-map=${CMAKE_BINARY_DIR}=build)
  # The tables of the contract hold 50,000 pointers. Their plain relocations would cost each service 1.3 MiB.
  target_link_options(atl_base_flags INTERFACE -Wl,-z,pack-relative-relocs)
endif()
if(ATL_SANITIZE)
  target_compile_options(atl_base_flags INTERFACE -fsanitize=${ATL_SANITIZE} -fno-sanitize-recover=all)
  target_link_options(atl_base_flags INTERFACE -fsanitize=${ATL_SANITIZE})
endif()
if(ATL_SANITIZE STREQUAL thread)
  target_compile_definitions(atl_base_flags INTERFACE ATL_THREAD_SANITIZER)
endif()
if(ATL_FUZZ)
  target_compile_options(atl_base_flags INTERFACE -fsanitize=fuzzer-no-link)
  # clang's check of pointer arithmetic also refuses NULL + 0, the end of an empty array. Only cores keep that check.
  target_compile_options(atl_base_flags INTERFACE
    $<$<NOT:$<BOOL:$<TARGET_PROPERTY:ATL_CORE>>>:-fno-sanitize=pointer-overflow>)
  target_link_options(atl_base_flags INTERFACE -fuse-ld=lld -Wl,--threads=1) # this build links hundreds of programs
  # The sanitizers add up to 600,000 pointers to a program. Their relocation would take half of the time of its start.
  target_link_options(atl_base_flags INTERFACE $<$<STREQUAL:$<TARGET_PROPERTY:TYPE>,EXECUTABLE>:-no-pie>)
endif()
if(ATL_COVERAGE)
  target_compile_options(atl_base_flags INTERFACE --coverage)
  target_link_options(atl_base_flags INTERFACE --coverage)
endif()

add_library(atl_flags INTERFACE)
target_link_libraries(atl_flags INTERFACE atl_base_flags)
target_compile_options(atl_flags INTERFACE -Wall -Wextra -Wshadow -Wconversion -Wno-sign-conversion -Wcast-qual
  -Wpointer-arith -Wstrict-prototypes -Wmissing-prototypes -Wwrite-strings -Wvla -Wformat=2 -Wundef
  $<$<BOOL:${ATL_WERROR}>:-Werror>)
if(ATL_ANALYZE) # not for tests: CMocka's assertions do not end a path for the analyzer
  # gcc misjudges cleanup attributes and memcpy(); clang's analysis finds uninitialized values.
  set(analyzer -fanalyzer -Wno-analyzer-use-of-uninitialized-value -include${CMAKE_SOURCE_DIR}/tests/harness/analyzer.h)
  # These report only correct code: a result of dup2(), a descriptor in a struct, a loop's test, an index after its check.
  list(APPEND analyzer -Wno-analyzer-fd-leak -Wno-analyzer-fd-use-without-check -Wno-analyzer-deref-before-check
    -Wno-analyzer-out-of-bounds)
  target_compile_options(atl_flags INTERFACE "$<$<NOT:$<BOOL:$<TARGET_PROPERTY:ATL_TEST>>>:${analyzer}>")
endif()
target_include_directories(atl_flags INTERFACE ${CMAKE_SOURCE_DIR} ${CMAKE_SOURCE_DIR}/common)

# atl_library(NAME SOURCES... [LIBS ...]): a static library of our own code.
function(atl_library name)
  cmake_parse_arguments(A "" "" "LIBS" ${ARGN})
  add_library(${name} STATIC ${A_UNPARSED_ARGUMENTS})
  target_link_libraries(${name} PUBLIC ${A_LIBS} PRIVATE atl_flags)
  target_include_directories(${name} PUBLIC ${CMAKE_SOURCE_DIR}/common)
endfunction()

# atl_core(NAME SOURCES... [LIBS ...]): a pure library; its undefined symbols are checked against an allow-list.
function(atl_core name)
  atl_library(${name} ${ARGN})
  set_target_properties(${name} PROPERTIES ATL_CORE ON)
  if(NOT name STREQUAL atl_pure)
    target_link_libraries(${name} PUBLIC atl_pure)
  endif()
  set(cores ${name} ${ARGN}) # it may call the cores that it links
  list(FILTER cores INCLUDE REGEX "^${name}$|_core$")
  list(TRANSFORM cores REPLACE ".+" "$<TARGET_FILE:\\0>")
  add_test(NAME purity.${name} COMMAND ${CMAKE_SOURCE_DIR}/tools/check-purity ${CMAKE_SOURCE_DIR} ${cores})
  set_tests_properties(purity.${name} PROPERTIES LABELS purity)
endfunction()

# atl_embed_text(SYMBOL FILE LIBRARY NAME): a library that has the file as the string SYMBOL.
function(atl_embed_text symbol file)
  cmake_parse_arguments(A "" "LIBRARY" "" ${ARGN})
  cmake_path(ABSOLUTE_PATH file)
  set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${file})
  file(SHA256 ${file} digest) # Debian's ccache does not notice a change of an embedded file
  file(CONFIGURE OUTPUT ${symbol}.c CONTENT "/* @digest@ */\nconst char ${symbol}[] = {\n#embed \"@file@\"\n, 0};\n" @ONLY)
  add_library(${A_LIBRARY} STATIC ${CMAKE_CURRENT_BINARY_DIR}/${symbol}.c)
  target_link_libraries(${A_LIBRARY} PRIVATE atl_base_flags)
endfunction()

# The programs of an installation, without the tests.
add_custom_target(programs)

# atl_program(TARGET): a program of the installation; goes to BUILD/bin.
function(atl_program name)
  set_target_properties(${name} PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/bin)
  add_dependencies(programs ${name})
  if(ATL_UNITS AND NOT ATL_SANITIZE)
    add_custom_command(TARGET ${name} POST_BUILD VERBATIM
      COMMAND ${CMAKE_SOURCE_DIR}/tools/cmake/drop-unused-libraries.sh $<TARGET_FILE:${name}>)
  endif()
endfunction()

# atl_service(NAME SOURCES... [LIBS ...]): the program atoll-NAME, linked with the shared I/O parts.
function(atl_service name)
  cmake_parse_arguments(A "" "" "LIBS" ${ARGN})
  add_executable(atoll-${name} ${A_UNPARSED_ARGUMENTS})
  target_link_libraries(atoll-${name} PRIVATE ${A_LIBS} atl_io atl_pure atl_flags)
  target_include_directories(atoll-${name} PRIVATE ${CMAKE_CURRENT_SOURCE_DIR})
  atl_program(atoll-${name})
  install(TARGETS atoll-${name} RUNTIME DESTINATION libexec/atoll)
endfunction()

# atl_contained_test(LABEL NAME TIMEOUT_S COMMAND...): a test that must leave no process, mount, cgroup or loop device.
function(atl_contained_test label name timeout)
  add_test(NAME ${label}.${name} WORKING_DIRECTORY ${CMAKE_CURRENT_SOURCE_DIR}
    COMMAND /usr/bin/python3 ${CMAKE_SOURCE_DIR}/tests/harness/contain.py ${timeout} ${ARGN})
  math(EXPR with_clean_up "${timeout} + 300")
  set_tests_properties(${label}.${name} PROPERTIES LABELS ${label} TIMEOUT ${with_clean_up} SKIP_RETURN_CODE 77)
endfunction()

# atl_unit_test(NAME SOURCES... [LIBS ...] [LABEL unit]): one CMocka program, run by ctest.
function(atl_unit_test name)
  cmake_parse_arguments(A "" "LABEL;TIMEOUT" "LIBS" ${ARGN})
  if(NOT A_LABEL)
    set(A_LABEL unit)
  endif()
  if(NOT A_TIMEOUT)
    set(A_TIMEOUT 600)
  endif()
  add_executable(${name} ${A_UNPARSED_ARGUMENTS})
  target_link_libraries(${name} PRIVATE atl_proto_shared ${A_LIBS} atl_test_main cmocka atl_flags)
  set_target_properties(${name} PROPERTIES ATL_TEST ON)
  target_include_directories(${name} PRIVATE ${CMAKE_CURRENT_SOURCE_DIR} ${CMAKE_SOURCE_DIR}/tests)
  atl_contained_test(${A_LABEL} ${name} ${A_TIMEOUT} $<TARGET_FILE:${name}>)
  if(A_LABEL STREQUAL bus) # these assert times
    set_tests_properties(${A_LABEL}.${name} PROPERTIES RUN_SERIAL ON)
  endif()
  set_tests_properties(${A_LABEL}.${name} PROPERTIES
    ENVIRONMENT "UBSAN_OPTIONS=print_stacktrace=1;ATL_SOURCE_DIR=${CMAKE_SOURCE_DIR}")
endfunction()

add_custom_target(fuzzers)

# atl_fuzzer(NAME SOURCE... [LIBS ...]): a libFuzzer program; it is built only with ATL_FUZZ.
function(atl_fuzzer name)
  cmake_parse_arguments(A "" "" "LIBS" ${ARGN})
  if(ATL_FUZZ)
    add_executable(${name} ${A_UNPARSED_ARGUMENTS})
    target_link_options(${name} PRIVATE -fsanitize=fuzzer)
    target_link_libraries(${name} PRIVATE atl_proto_shared ${A_LIBS} atl_flags)
    set_target_properties(${name} PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/fuzz)
    add_dependencies(fuzzers ${name})
  endif()
endfunction()
