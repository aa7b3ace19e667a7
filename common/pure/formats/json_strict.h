/* Strict parsing with json-c. */
#ifndef ATL_PURE_JSON_STRICT_H
#define ATL_PURE_JSON_STRICT_H

#include <json-c/json.h>

struct atl_json_parsed {
    struct json_object *object; /* returned; NULL after an error */
    enum json_tokener_error error;
    size_t end; /* the number of bytes that were read */
};

/*
 * Like json_tokener_parse_ex() with JSON_TOKENER_STRICT and `flags`, but it accepts bytes above 127 in
 * strings with every version of json-c. length: at most INT_MAX.
 */
struct atl_json_parsed atl_json_parse_strict(struct json_tokener *tokener, int flags, const char *text,
                                             size_t length);

#endif
