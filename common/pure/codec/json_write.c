/* Fills a template of JSON, and escapes the texts within its strings. */
#include "pure/codec/json_write.h"

#include <stdarg.h>
#include <string.h>

#include "pure/base/text.h"
#include "pure/codec/codec.h"

static void add_inserted_text(struct atl_buf *out, const char *text, size_t length, bool is_in_string)
{
    if (!is_in_string) {
        atl_buf_add(out, text, length);
        return;
    }

    const size_t start = out->length;
    atl_json_string(out, text, length);
    out->length -= 2; /* the template has the quotes */
    memmove(out->data + start, out->data + start + 1, out->length - start);
    out->data[out->length] = '\0';
}

/* Adds the next argument. Returns the rest of the template after the conversion, which begins after the %. */
static const char *add_argument(struct atl_buf *out, const char *conversion, va_list *arguments,
                                bool is_in_string)
{
    if (conversion[0] == 's' || atl_text_begins(conversion, ".*s")) {
        const size_t limit = conversion[0] == 's' ? SIZE_MAX : (size_t)va_arg(*arguments, int);
        const char *text = va_arg(*arguments, const char *) ?: (is_in_string ? "" : "null");
        add_inserted_text(out, text, strnlen(text, limit), is_in_string);
        return strchr(conversion, 's') + 1;
    }

    static_assert(sizeof(long) == sizeof(long long) && sizeof(long) == sizeof(size_t),
                  "one length serves all three");
    const char *letter = conversion + strspn(conversion, "lz");
    const bool is_long = letter != conversion;
    atl_assert(*letter == 'd' || *letter == 'u');
    if (*letter == 'd')
        atl_buf_printf(out, "%ld", is_long ? va_arg(*arguments, long) : va_arg(*arguments, int));
    else
        atl_buf_printf(out, "%lu",
                       is_long ? va_arg(*arguments, unsigned long) : va_arg(*arguments, unsigned int));
    return letter + 1;
}

static void fill_template(struct atl_buf *out, const char *template, va_list *arguments)
{
    bool is_in_string = false;
    for (const char *at = template;;) {
        const size_t plain = strcspn(at, "'%\"");
        atl_buf_add(out, at, plain);
        at += plain;
        if (*at == '\0')
            break;

        atl_assert(*at != '"');
        if (*at++ == '%') {
            at = add_argument(out, at, arguments, is_in_string);
            continue;
        }
        atl_buf_char(out, '"');
        is_in_string = !is_in_string;
    }
    atl_assert(!is_in_string);
}

void atl_json_add(struct atl_buf *out, const char *template, ...)
{
    va_list arguments;
    va_start(arguments, template);
    fill_template(out, template, &arguments);
    va_end(arguments);
}

char *atl_json_format(struct atl_arena *arena, const char *template, ...)
{
    ATL_BUF_AT_EXIT struct atl_buf out = {0};
    va_list arguments;
    va_start(arguments, template);
    fill_template(&out, template, &arguments);
    va_end(arguments);
    return atl_arena_strndup(arena, out.length > 0 ? out.data : "", out.length);
}

const char *atl_json_bool(bool value)
{
    return value ? "true" : "false";
}
