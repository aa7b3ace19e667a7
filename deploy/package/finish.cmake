# CPack runs this on the staged files before it packs them.
cmake_policy(VERSION 3.25)

# Without these programs CPack makes a package that lacks its library dependencies.
foreach(tool dpkg-shlibdeps file)
  find_program(found_${tool} ${tool})
  if(NOT found_${tool})
    message(FATAL_ERROR "${tool} is missing, so the package's dependencies cannot be found. "
      "Run: tools/install-packages.sh build")
  endif()
endforeach()

file(GLOB texts "${CPACK_TEMPORARY_DIRECTORY}/*/usr/share/man/man?/*.[1-8]"
  "${CPACK_TEMPORARY_DIRECTORY}/*/usr/share/doc/*/changelog")
execute_process(COMMAND gzip -9nf ${texts} COMMAND_ERROR_IS_FATAL ANY)

# The modes in a package must not depend on the umask of the build.
execute_process(COMMAND chmod -R u=rwX,go=rX,a-s "${CPACK_TEMPORARY_DIRECTORY}" COMMAND_ERROR_IS_FATAL ANY)

# CPack gives this time to all files, so that two builds of a commit give equal packages.
if(NOT DEFINED ENV{SOURCE_DATE_EPOCH})
  execute_process(COMMAND git -C ${CMAKE_CURRENT_LIST_DIR} log -1 --format=%ct OUTPUT_VARIABLE seconds
    OUTPUT_STRIP_TRAILING_WHITESPACE ERROR_QUIET)
  if(seconds)
    set(ENV{SOURCE_DATE_EPOCH} ${seconds})
  endif()
endif()
