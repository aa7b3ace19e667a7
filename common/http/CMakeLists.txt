pkg_check_modules(CURL REQUIRED libcurl) # only the headers; client.c loads the library at its first use
atl_library(atl_http_client client.c LIBS atl_cert atl_os)

atl_unit_test(test_http_client tests/test_http_client.c LIBS atl_http_client ssl)
