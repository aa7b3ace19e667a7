/* Expands variables, and reads their files; see variables.h. */
#include "core/compose/variables.h"

#include <string.h>

#include "pure/base/buf.h"
#include "pure/base/text.h"

#define NAME_START "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz_"
#define NAME_REST  NAME_START "0123456789"
#define BLANKS     " \t\r"

constexpr int NESTING_MAX = 16;
constexpr size_t EXPANDED_BYTES_MAX = 8 << 20;

struct expansion {
    struct fleet_variables *variables;
    const struct atl_map *earlier; /* the lines before this one; may be NULL */
    const char *at;
    struct atl_error *err;
};

const char *fleet_variables_get(const struct fleet_variables *variables, const char *name)
{
    return atl_map_get(&variables->given, name) ?: atl_map_get(&variables->dotenv, name);
}

/* `out` is NULL in a part that does not count, such as the default of a variable that is set. */
static enum atl_code add_expanded(struct expansion *op, struct atl_buf *out, const char *text, size_t length)
{
    op->variables->bytes += out != NULL ? length : 0;
    if (op->variables->bytes > EXPANDED_BYTES_MAX)
        return atl_fail(op->err, ATL_E_INVALID, NULL, "the values together have more than %zu MiB",
                        EXPANDED_BYTES_MAX >> 20);
    if (out != NULL)
        atl_buf_add(out, text, length);
    return ATL_OK;
}

static const char *take_name(struct expansion *op, const char **ret_value)
{
    const size_t length = strspn(op->at, NAME_START) > 0 ? strspn(op->at, NAME_REST) : 0;
    const char *name = atl_arena_strndup(op->variables->arena, op->at, length);
    op->at += length;
    *ret_value = fleet_variables_get(op->variables, name)
                     ?: op->earlier != NULL ? atl_map_get(op->earlier, name)
                                            : NULL;
    return name;
}

static enum atl_code add_value(struct expansion *op, struct atl_buf *out, const char *name, const char *value)
{
    if (value == NULL && out != NULL)
        atl_map_put(&op->variables->unset, name, op->variables, op->variables->arena);
    return add_expanded(op, out, value ?: "", strlen(value ?: ""));
}

static enum atl_code expand_until_end(struct expansion *op, int depth, struct atl_buf *out);

/* Expands what follows "${", and passes the closing brace. */
static enum atl_code expand_braces(struct expansion *op, int depth, struct atl_buf *out)
{
    const char *value = NULL;
    const char *name = take_name(op, &value);
    if (name[0] != '\0' && *op->at == '}') {
        op->at++;
        return add_value(op, out, name, value);
    }
    const bool needs_content = *op->at == ':';
    const char mode = op->at[needs_content];
    if (name[0] == '\0' || mode == '\0' || strchr("-?+", mode) == NULL || depth >= NESTING_MAX)
        return atl_fail(op->err, ATL_E_INVALID, NULL,
                        "expected ${NAME}, ${NAME:-DEFAULT}, ${NAME:?ERROR} or ${NAME:+TEXT}; write $$ for a "
                        "dollar sign");
    op->at += needs_content + 1;

    ATL_BUF_AT_EXIT struct atl_buf message = {};
    const bool is_set = value != NULL && (!needs_content || value[0] != '\0');
    if (mode == '+')
        return expand_until_end(op, depth + 1, is_set ? out : NULL);
    if (is_set || out == NULL)
        return expand_until_end(op, depth + 1, NULL) ?: add_value(op, out, name, value);
    ATL_TRY(expand_until_end(op, depth + 1, mode == '-' ? out : &message));
    return mode == '-' ? ATL_OK
                       : atl_fail(op->err, ATL_E_INVALID, NULL, "the variable %s needs a value%s%s", name,
                                  message.length > 0 ? ": " : "", message.data ?: "");
}

static enum atl_code expand_dollar(struct expansion *op, int depth, struct atl_buf *out)
{
    const char *value = NULL;
    if (*op->at == '{') {
        op->at++;
        return expand_braces(op, depth, out);
    }
    const char *name = take_name(op, &value);
    if (name[0] != '\0')
        return add_value(op, out, name, value);
    op->at += *op->at == '$';
    return add_expanded(op, out, "$", 1);
}

/* Expands to the end of the text, or at a depth above 0 to the brace that closes that level. */
static enum atl_code expand_until_end(struct expansion *op, int depth, struct atl_buf *out)
{
    for (int open = 0;;) {
        const size_t length = strcspn(op->at, "${}");
        const char next = op->at[length];
        ATL_TRY(add_expanded(op, out, op->at, length));
        op->at += length + (next != '\0');
        if (next == '\0')
            return depth == 0 ? ATL_OK : atl_fail(op->err, ATL_E_INVALID, NULL, "a ${ lacks its }");
        if (next == '}' && open == 0 && depth > 0)
            return ATL_OK;
        open += (next == '{') - (next == '}' && open > 0);
        ATL_TRY(next == '$' ? expand_dollar(op, depth, out) : add_expanded(op, out, &next, 1));
    }
}

static enum atl_code expand_text(struct expansion op, const char **ret_text)
{
    ATL_BUF_AT_EXIT struct atl_buf out = {};
    ATL_TRY(expand_until_end(&op, 0, &out));
    *ret_text = atl_arena_strdup(op.variables->arena, out.data ?: "");
    return ATL_OK;
}

enum atl_code fleet_variables_expand(struct fleet_variables *variables, const char *text,
                                     const char **ret_text, struct atl_error *err)
{
    return expand_text((struct expansion){.variables = variables, .at = text, .err = err}, ret_text);
}

/* --- files --- */

/* Copies a value in quotes, which may have several lines. A dollar sign that must stay becomes $$. Returns
 * the rest, or NULL. */
static const char *copy_quoted(const char *at, struct atl_buf *value)
{
    static const char escaped[] = "nrt\\\"$";
    static const char *const meant[] = {"\n", "\r", "\t", "\\", "\"", "$$"};
    const char quote = *at++;
    for (; *at != '\0' && *at != quote; at++) {
        const char *known = at[0] == '\\' && at[1] != '\0' && quote == '"' ? strchr(escaped, at[1]) : NULL;
        if (known != NULL)
            atl_buf_text(value, meant[strchr(escaped, *++at) - escaped]);
        else if (quote == '\'' && *at == '$')
            atl_buf_text(value, "$$");
        else if (at[0] == '\\' && at[1] == quote)
            atl_buf_char(value, *++at);
        else if (at[0] != '\r' || at[1] != '\n')
            atl_buf_char(value, *at);
    }
    return *at == quote ? at + 1 : NULL;
}

/* A comment begins with a blank and #. */
static const char *copy_unquoted(const char *at, struct atl_buf *value)
{
    size_t length = 0;
    for (size_t i = 0;
         at[i] != '\0' && at[i] != '\n' && (at[i] != '#' || strchr(BLANKS, at[(ptrdiff_t)i - 1]) == NULL);
         i++)
        length = strchr(BLANKS, at[i]) == NULL ? i + 1 : length;
    atl_buf_add(value, at, length);
    return at + length;
}

/* Reads one variable, and leaves op->at before the end or the comment of its last line. */
static enum atl_code read_assignment(struct expansion *op, struct atl_map *into)
{
    ATL_BUF_AT_EXIT struct atl_buf raw = {};
    const char *at = op->at;
    if (atl_text_begins(at, "export ") || atl_text_begins(at, "export\t"))
        at += strlen("export") + strspn(at + strlen("export"), BLANKS);
    const size_t length = strspn(at, NAME_REST ".-");
    const char *name = atl_arena_strndup(op->variables->arena, at, length);
    const char *value = fleet_variables_get(op->variables, name); /* for a name alone */
    at += length + strspn(at + length, BLANKS);
    if (length > 0 && (*at == '=' || *at == ':')) {
        at += 1 + strspn(at + 1, BLANKS);
        at = *at == '"' || *at == '\'' ? copy_quoted(at, &raw) : copy_unquoted(at, &raw);
        if (at == NULL)
            return atl_fail(op->err, ATL_E_INVALID, NULL, "the closing quote is missing");
        ATL_TRY(expand_text((struct expansion){op->variables, into, raw.data ?: "", op->err}, &value));
    }
    at += strspn(at, BLANKS);
    if (length == 0 || strchr("#\n", *at) == NULL)
        return atl_fail(op->err, ATL_E_INVALID, NULL,
                        "expected NAME=VALUE, with quotes only around the whole value");
    op->at = at;
    if (value != NULL)
        atl_map_put(into, name, atl_arena_strdup(op->variables->arena, value), op->variables->arena);
    return ATL_OK;
}

enum atl_code fleet_variables_read_file(struct fleet_variables *variables, const char *name, const char *text,
                                        struct atl_map *into, struct atl_error *err)
{
    struct atl_error cause = {};
    struct expansion op = {
        .variables = variables, .at = atl_text_after(text, "\xEF\xBB\xBF") ?: text, .err = &cause};
    for (const char *at = text; (at = strchr(at, '\r')) != NULL; at++)
        if (at[1] != '\n' && at[1] != '\0')
            return atl_fail(err, ATL_E_INVALID, "file",
                            "%s: a line ends with CR alone; save the file with LF or CRLF", name);
    for (op.at += strspn(op.at, BLANKS "\n"); *op.at != '\0'; op.at += strspn(op.at, BLANKS "\n")) {
        if (*op.at != '#' && read_assignment(&op, into) != ATL_OK) {
            size_t line = 1;
            for (const char *at = text; at < op.at; at++)
                line += *at == '\n';
            return atl_fail(err, ATL_E_INVALID, "file", "%s, line %zu: %s", name, line, cause.text);
        }
        op.at += strcspn(op.at, "\n");
    }
    return ATL_OK;
}
