/* Strict JSON with bytes above 127. */
#include "atl_test.h"

#include <string.h>

#include "pure/formats/json_strict.h"

static struct json_object *parse(const char *text)
{
    struct json_tokener *tokener = json_tokener_new();
    struct atl_json_parsed parsed =
        atl_json_parse_strict(tokener, JSON_TOKENER_VALIDATE_UTF8, text, strlen(text));
    json_tokener_free(tokener);
    assert_true(parsed.object == NULL || parsed.end == strlen(text));
    return parsed.object;
}

static void keys_and_values_keep_their_bytes(void **)
{
    struct json_object *object = parse("{\"ä\":\"€ \\n💩ä\"}");
    assert_non_null(object);
    assert_string_equal(json_object_get_string(json_object_object_get(object, "ä")), "€ \n💩ä");
    json_object_put(object);
}

static void the_rest_of_the_text_stays_strict(void **)
{
    static const char *const texts[] = {"{}ä",      "{} ä", "1ä",         "[ä]", "[\"\\ä\"]",
                                        "[\"ä\",]", "[\"ä", "[\"\xc3\"]", ""};
    for (size_t i = 0; i < ATL_COUNT(texts); i++)
        assert_null(parse(texts[i]));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(keys_and_values_keep_their_bytes),
        cmocka_unit_test(the_rest_of_the_text_stays_strict),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
