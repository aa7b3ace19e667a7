/* The functions of libcurl that we call. The first call loads the library. */
#ifndef ATL_REST_CURL_H
#define ATL_REST_CURL_H

#include <curl/curl.h>

#include "io/lazy.h"

#define ATL_LIBCURL "libcurl.so.4"

#undef curl_easy_getinfo
#undef curl_easy_setopt

/* NOLINTBEGIN(readability-identifier-naming): the library defines the names */
#define curl_easy_cleanup   ATL_LAZY(ATL_LIBCURL, curl_easy_cleanup)
#define curl_easy_duphandle ATL_LAZY(ATL_LIBCURL, curl_easy_duphandle)
#define curl_easy_escape    ATL_LAZY(ATL_LIBCURL, curl_easy_escape)
#define curl_easy_getinfo   ATL_LAZY(ATL_LIBCURL, curl_easy_getinfo)
#define curl_easy_init      ATL_LAZY(ATL_LIBCURL, curl_easy_init)
#define curl_easy_perform   ATL_LAZY(ATL_LIBCURL, curl_easy_perform)
#define curl_easy_recv      ATL_LAZY(ATL_LIBCURL, curl_easy_recv)
#define curl_easy_send      ATL_LAZY(ATL_LIBCURL, curl_easy_send)
#define curl_easy_setopt    ATL_LAZY(ATL_LIBCURL, curl_easy_setopt)
#define curl_easy_strerror  ATL_LAZY(ATL_LIBCURL, curl_easy_strerror)
#define curl_free           ATL_LAZY(ATL_LIBCURL, curl_free)
#define curl_mime_addpart   ATL_LAZY(ATL_LIBCURL, curl_mime_addpart)
#define curl_mime_data      ATL_LAZY(ATL_LIBCURL, curl_mime_data)
#define curl_mime_filedata  ATL_LAZY(ATL_LIBCURL, curl_mime_filedata)
#define curl_mime_filename  ATL_LAZY(ATL_LIBCURL, curl_mime_filename)
#define curl_mime_free      ATL_LAZY(ATL_LIBCURL, curl_mime_free)
#define curl_mime_init      ATL_LAZY(ATL_LIBCURL, curl_mime_init)
#define curl_mime_name      ATL_LAZY(ATL_LIBCURL, curl_mime_name)
#define curl_slist_append   ATL_LAZY(ATL_LIBCURL, curl_slist_append)
#define curl_slist_free_all ATL_LAZY(ATL_LIBCURL, curl_slist_free_all)
/* NOLINTEND(readability-identifier-naming) */

#endif
