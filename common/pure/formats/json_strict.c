/* Strict parsing with json-c; see json_strict.h. */
#include "pure/formats/json_strict.h"

/* The strict mode of json-c 0.18 takes bytes above 127 for control characters, so they pass without that
 * mode. */
struct atl_json_parsed atl_json_parse_strict(struct json_tokener *tokener, int flags, const char *text,
                                             size_t length)
{
    struct atl_json_parsed parsed = {.error = json_tokener_continue};
    size_t at = 0;
    bool is_high = false;
    json_tokener_set_flags(tokener, flags | JSON_TOKENER_STRICT);
    while (at < length && parsed.error == json_tokener_continue) {
        size_t begin = at;
        is_high = (unsigned char)text[at] > 127;
        while (at < length && ((unsigned char)text[at] > 127) == is_high)
            at++;
        json_tokener_set_flags(tokener, is_high ? flags : flags | JSON_TOKENER_STRICT);
        parsed.object = json_tokener_parse_ex(tokener, text + begin, (int)(at - begin));
        parsed.error = json_tokener_get_error(tokener);
        parsed.end = begin + json_tokener_get_parse_end(tokener);
    }
    json_tokener_set_flags(tokener, flags | JSON_TOKENER_STRICT);
    if (parsed.error != json_tokener_success || (at == length && !is_high))
        return parsed;
    (void)json_object_put(parsed.object); /* such bytes follow the value */
    return (struct atl_json_parsed){.error = json_tokener_error_parse_unexpected, .end = parsed.end};
}
