/* Errors as plain values: a code out of one closed list, the parameter at fault, one sentence. */
#ifndef ATL_PURE_ERROR_H
#define ATL_PURE_ERROR_H

#include "pure/base/base.h"
#include "pure/base/coded.h"

/* The canonical codes of gRPC, under our names; their numbers travel on the bus. */
enum [[nodiscard]] atl_code {
    ATL_OK = 0,
    ATL_E_CANCELLED = 1,
    ATL_E_UNKNOWN = 2,
    ATL_E_INVALID = 3,   /* a parameter is wrong; field or errors name it */
    ATL_E_DEADLINE = 4,  /* the time of the call ran out */
    ATL_E_ABSENT = 5,    /* does not exist */
    ATL_E_EXISTS = 6,    /* already exists */
    ATL_E_DENIED = 7,    /* permission denied */
    ATL_E_LIMIT = 8,     /* a limit of Atoll or of the machine is reached */
    ATL_E_STATE = 9,     /* not possible in the current state */
    ATL_E_CONFLICT = 10, /* changed concurrently, or locked */
    ATL_E_RANGE = 11,
    ATL_E_UNIMPLEMENTED = 12,
    ATL_E_INTERNAL = 13,
    ATL_E_UNAVAILABLE = 14,     /* the peer is unreachable, or its queue is full */
    ATL_E_IO = 15,              /* a disk or a backend failed */
    ATL_E_UNAUTHENTICATED = 16, /* no valid ticket, token or assertion */
    ATL_CODES = 17,
};

/*
 * A reason refines a code, for callers that treat one cause differently. Never decide by the text of an
 * error. The numbers travel on the bus and stand in the files of tasks, so add new ones at the end.
 */
enum atl_reason {
    ATL_REASON_NONE = 0,
    ATL_REASON_NO_QUORUM = 1, /* config-store has changed nothing */
    ATL_REASON_DIGEST_CHANGED = 2,
    ATL_REASON_CHANGE_IN_PROGRESS = 3, /* storage-worker still works on an earlier request */
    ATL_REASON_DISK_IS_OSD = 4,
    ATL_REASON_POSTPONED = 5,       /* a replication run gave way to another operation */
    ATL_REASON_HOTPLUG_REFUSED = 6, /* the change is pending */
    ATL_REASON_WRONG_PASSWORD = 7,  /* or an unknown user */
    ATL_REASON_STREAM_ENDED = 8,    /* the other end of a stream of files has failed */
    ATL_REASON_VM_IS_LOCKED = 9,
    ATL_REASON_CT_IS_LOCKED = 10,
    ATL_REASON_GUEST_MIGRATES = 11, /* this and the next three are particular locks */
    ATL_REASON_GUEST_IS_IMPORTED = 12,
    ATL_REASON_VM_HIBERNATES = 13,
    ATL_REASON_CT_IS_MOUNTED = 14,
    ATL_REASON_VM_RUNS = 15, /* it cannot be destroyed */
    ATL_REASON_CT_RUNS = 16,
    ATL_REASON_GUEST_IS_PROTECTED = 17,
    ATL_REASON_NO_GUEST_AGENT = 18,
    ATL_REASON_NO_SUCH_GUEST = 19,
    ATL_REASON_NEEDS_SYS_MODIFY = 20, /* only clients derive this and the next two, from a text */
    ATL_REASON_ABSENT = 21,
    ATL_REASON_EXISTS = 22,
    ATL_REASON_LOCKS_OUT = 23, /* a change of the firewall would cut the caller off */
    ATL_REASON_GUEST_IS_STANDBY = 24,
    ATL_REASONS,
};

constexpr int ATL_FIELD_MAX = 64;
constexpr int ATL_TEXT_MAX = 512;

struct atl_error {
    enum atl_code code;
    enum atl_reason reason;
    char field[ATL_FIELD_MAX];   /* external name of the parameter at fault, or empty */
    char text[ATL_TEXT_MAX];     /* one sentence, no newline, no final stop needed */
    char coding[ATL_CODING_MAX]; /* of the text, or empty */
};

/*
 * Fills *err (which may be NULL) and returns code, so that callers write `return atl_fail(...)`.
 * field may be NULL. Text that is too long is cut; control bytes become '?'.
 */
ATL_PRINTF(4, 5)
enum atl_code atl_fail(struct atl_error *err, enum atl_code code, const char *field, const char *format, ...);

/* Like atl_fail(), with the code that belongs to the reason. */
ATL_PRINTF(4, 5)
enum atl_code atl_fail_for(struct atl_error *err, enum atl_reason reason, const char *field,
                           const char *format, ...);

/* Gives a failure a new text, and keeps its code and reason. It names no parameter. cause may be err. */
ATL_PRINTF(3, 4)
enum atl_code atl_fail_from(struct atl_error *err, const struct atl_error *cause, const char *format, ...);

/* Like atl_fail() with the text of another error, whose coding it keeps. Both may be those of *err. */
enum atl_code atl_fail_as(struct atl_error *err, enum atl_code code, const char *field, const char *text,
                          const char *coding);

/* The same, but the text follows a name and a colon, as in "net0: ...". */
enum atl_code atl_fail_at(struct atl_error *err, enum atl_code code, const char *field, const char *name,
                          const char *text, const char *coding);

enum atl_code atl_reason_code(enum atl_reason reason);
/* A newer program may send a number that this one does not know. That gives ATL_REASON_NONE. */
enum atl_reason atl_reason_from_number(uint64_t number);

/*
 * Evaluates a call, and returns its code from the calling function if it has failed. Cleanup attributes run.
 * A compound literal among the arguments lives only during the call.
 */
#define ATL_TRY(...)                                                                                         \
    do {                                                                                                     \
        const enum atl_code atl_tried_ = (__VA_ARGS__);                                                      \
        if (atl_tried_ != ATL_OK)                                                                            \
            return atl_tried_;                                                                               \
    } while (0)

/* The stable word for a code ("INVALID_ARGUMENT"), as gRPC names it. */
const char *atl_code_to_text(enum atl_code code);

/* Errors of several parameters at once; a bounded list, further ones are counted only. */
constexpr int ATL_ERRORS_MAX = 64;
struct atl_errors {
    size_t count;   /* entries used in items */
    size_t dropped; /* further errors that did not fit */
    struct {
        char field[ATL_FIELD_MAX];
        char text[192];
        char coding[ATL_CODING_MAX];
    } items[ATL_ERRORS_MAX];
};

/* Adds one parameter's error; the first error of a parameter stays. errors may be NULL. */
ATL_PRINTF(3, 4) void atl_errors_add(struct atl_errors *errors, const char *field, const char *format, ...);
/* The same with a text that exists already, and its coding, which may be NULL. */
void atl_errors_add_as(struct atl_errors *errors, const char *field, const char *text, const char *coding);

#endif
