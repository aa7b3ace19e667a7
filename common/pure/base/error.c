/* Error values. */
#include "pure/base/error.h"

#include <stdarg.h>
#include <string.h>

static const char *const code_names[ATL_CODES] = {
    [ATL_OK] = "OK",
    [ATL_E_CANCELLED] = "CANCELLED",
    [ATL_E_UNKNOWN] = "UNKNOWN",
    [ATL_E_INVALID] = "INVALID_ARGUMENT",
    [ATL_E_DEADLINE] = "DEADLINE_EXCEEDED",
    [ATL_E_ABSENT] = "NOT_FOUND",
    [ATL_E_EXISTS] = "ALREADY_EXISTS",
    [ATL_E_DENIED] = "PERMISSION_DENIED",
    [ATL_E_LIMIT] = "RESOURCE_EXHAUSTED",
    [ATL_E_STATE] = "FAILED_PRECONDITION",
    [ATL_E_CONFLICT] = "ABORTED",
    [ATL_E_RANGE] = "OUT_OF_RANGE",
    [ATL_E_UNIMPLEMENTED] = "UNIMPLEMENTED",
    [ATL_E_INTERNAL] = "INTERNAL",
    [ATL_E_UNAVAILABLE] = "UNAVAILABLE",
    [ATL_E_IO] = "DATA_LOSS",
    [ATL_E_UNAUTHENTICATED] = "UNAUTHENTICATED",
};

static const enum atl_code reason_codes[ATL_REASONS] = {
    [ATL_REASON_NO_QUORUM] = ATL_E_UNAVAILABLE,
    [ATL_REASON_DIGEST_CHANGED] = ATL_E_CONFLICT,
    [ATL_REASON_CHANGE_IN_PROGRESS] = ATL_E_CONFLICT,
    [ATL_REASON_DISK_IS_OSD] = ATL_E_CONFLICT,
    [ATL_REASON_POSTPONED] = ATL_E_CONFLICT,
    [ATL_REASON_HOTPLUG_REFUSED] = ATL_E_STATE,
    [ATL_REASON_WRONG_PASSWORD] = ATL_E_UNAUTHENTICATED,
    [ATL_REASON_STREAM_ENDED] = ATL_E_UNAVAILABLE,
    [ATL_REASON_VM_IS_LOCKED] = ATL_E_STATE,
    [ATL_REASON_CT_IS_LOCKED] = ATL_E_STATE,
    [ATL_REASON_GUEST_MIGRATES] = ATL_E_STATE,
    [ATL_REASON_GUEST_IS_IMPORTED] = ATL_E_STATE,
    [ATL_REASON_VM_HIBERNATES] = ATL_E_STATE,
    [ATL_REASON_GUEST_IS_STANDBY] = ATL_E_STATE,
    [ATL_REASON_CT_IS_MOUNTED] = ATL_E_STATE,
    [ATL_REASON_VM_RUNS] = ATL_E_STATE,
    [ATL_REASON_CT_RUNS] = ATL_E_STATE,
    [ATL_REASON_GUEST_IS_PROTECTED] = ATL_E_STATE,
    [ATL_REASON_NO_GUEST_AGENT] = ATL_E_STATE,
    [ATL_REASON_NO_SUCH_GUEST] = ATL_E_ABSENT,
    [ATL_REASON_NEEDS_SYS_MODIFY] = ATL_E_DENIED,
    [ATL_REASON_ABSENT] = ATL_E_ABSENT,
    [ATL_REASON_EXISTS] = ATL_E_EXISTS,
    [ATL_REASON_LOCKS_OUT] = ATL_E_STATE,
};

struct cause {
    enum atl_code code;
    enum atl_reason reason;
};

static void replace_control_bytes(char *text)
{
    for (; *text != '\0'; text++)
        if ((unsigned char)*text < 0x20 || *text == 0x7f)
            *text = '?';
}

ATL_PRINTF(4, 0)
static enum atl_code fill_error(struct atl_error *err, struct cause cause, const char *field,
                                const char *format, va_list args)
{
    atl_assert(cause.code > ATL_OK);
    atl_assert(cause.code < ATL_CODES);
    if (err == NULL)
        return cause.code;
    struct atl_error result = {.code = cause.code, .reason = cause.reason};
    if (field != NULL)
        (void)atl_copy(result.field, sizeof result.field, field);
    atl_coded_vformat(result.text, sizeof result.text, result.coding, format, args);
    replace_control_bytes(result.text);
    *err = result; /* only now: format arguments may point into *err */
    return cause.code;
}

/* These are macros in the path analyses. */
#undef atl_fail
#undef atl_fail_for
#undef atl_fail_as
#undef atl_fail_at

enum atl_code atl_fail(struct atl_error *err, enum atl_code code, const char *field, const char *format, ...)
{
    va_list args;
    va_start(args, format);
    const enum atl_code result = fill_error(err, (struct cause){code, ATL_REASON_NONE}, field, format, args);
    va_end(args);
    return result;
}

enum atl_code atl_fail_for(struct atl_error *err, enum atl_reason reason, const char *field,
                           const char *format, ...)
{
    va_list args;
    va_start(args, format);
    const enum atl_code result =
        fill_error(err, (struct cause){atl_reason_code(reason), reason}, field, format, args);
    va_end(args);
    return result;
}

enum atl_code atl_fail_from(struct atl_error *err, const struct atl_error *cause, const char *format, ...)
{
    const struct atl_error inner = *cause;
    va_list args;
    va_start(args, format);
    const enum atl_code result =
        fill_error(err, (struct cause){inner.code, inner.reason}, NULL, format, args);
    va_end(args);
    if (err != NULL)
        atl_coding_keep(err->coding, err->text, 0, inner.text, inner.coding);
    return result;
}

enum atl_code atl_fail_as(struct atl_error *err, enum atl_code code, const char *field, const char *text,
                          const char *coding)
{
    struct atl_error result;
    (void)atl_fail(&result, code, field, "%s", text);
    atl_coding_keep(result.coding, result.text, 0, result.text, coding);
    if (err != NULL)
        *err = result;
    return code;
}

enum atl_code atl_fail_at(struct atl_error *err, enum atl_code code, const char *field, const char *name,
                          const char *text, const char *coding)
{
    struct atl_error result;
    (void)atl_fail(&result, code, field, "%s: %s", name, text);
    atl_coding_keep(result.coding, result.text, 0, text, coding);
    if (err != NULL)
        *err = result;
    return code;
}

enum atl_code atl_reason_code(enum atl_reason reason)
{
    atl_assert(reason > ATL_REASON_NONE && reason < ATL_REASONS);
    return reason_codes[reason];
}

enum atl_reason atl_reason_from_number(uint64_t number)
{
    return number < ATL_REASONS ? (enum atl_reason)number : ATL_REASON_NONE;
}

const char *atl_code_to_text(enum atl_code code)
{
    if ((unsigned)code >= ATL_CODES)
        return "UNKNOWN";
    return code_names[code];
}

void atl_errors_add(struct atl_errors *errors, const char *field, const char *format, ...)
{
    if (errors == NULL)
        return;
    for (size_t i = 0; i < errors->count; i++)
        if (strncmp(errors->items[i].field, field, ATL_FIELD_MAX - 1) == 0)
            return;
    if (errors->count == ATL_ERRORS_MAX) {
        errors->dropped++;
        return;
    }
    (void)atl_copy(errors->items[errors->count].field, ATL_FIELD_MAX, field);
    char *text = errors->items[errors->count].text;
    va_list args;
    va_start(args, format);
    atl_coded_vformat(text, sizeof errors->items[0].text, errors->items[errors->count].coding, format, args);
    va_end(args);
    replace_control_bytes(text);
    errors->count++;
}

void atl_errors_add_as(struct atl_errors *errors, const char *field, const char *text, const char *coding)
{
    if (errors == NULL)
        return;
    const size_t at = errors->count;
    atl_errors_add(errors, field, "%s", text);
    if (errors->count > at)
        atl_coding_keep(errors->items[at].coding, errors->items[at].text, 0, errors->items[at].text, coding);
}
