/* Reads the system journal. */
#include <fnmatch.h>
#include <systemd/sd-journal.h>
#include <time.h>

#include "atoll/node/v1/host.msg.h"
#include "core/services.h"
#include "io/wait.h"
#include "program/host.h"
#include "pure/formats/lines.h"

#define JOURNAL_AT_EXIT ATL_CLEANUP(sd_journal_closep)
constexpr atl_ns SCAN_TIMEOUT = 15 * ATL_SECOND;

constexpr int LINES_MAX = 5000;
constexpr int LINE_MAX_BYTES = 2048;
constexpr int MICROSECONDS = 1000000;
constexpr int SYSLOG_DEFAULT_LINES = 50;

static int add_match(sd_journal *journal, const char *field, const char *value)
{
    ATL_FREE_AT_EXIT char *match = atl_format("%s=%s", field, value);
    return sd_journal_add_match(journal, match, 0);
}

/* Selects the entries of the unit, systemd's entries about it, and those of a program with its name. */
static bool match_unit(struct atl_oneshot *call, sd_journal *journal, const char *name)
{
    const struct node_service *service = node_find_service(name);
    const char *stem = service != NULL ? service->unit : name;
    const char *unit = strchr(stem, '.') != NULL ? stem : atl_arena_format(call->arena, "%s.service", stem);
    return add_match(journal, "_SYSTEMD_UNIT", unit) >= 0 && sd_journal_add_disjunction(journal) >= 0 &&
           add_match(journal, "UNIT", unit) >= 0 && sd_journal_add_disjunction(journal) >= 0 &&
           add_match(journal, "SYSLOG_IDENTIFIER", stem) >= 0 && sd_journal_add_conjunction(journal) >= 0;
}

static bool match_priority(struct atl_oneshot *call, sd_journal *journal, const char *range)
{
    int one = strlen(range) > 1 ? range[0] - '0' : 0;
    int other = range[strlen(range) - 1] - '0';
    for (int level = one < other ? one : other; level <= one || level <= other; level++)
        if (add_match(journal, "PRIORITY", atl_arena_format(call->arena, "%d", level)) < 0)
            return false;
    return true;
}

static enum atl_code open_journal(struct atl_oneshot *call, const Atoll__Node__V1__JournalRequest *in,
                                  sd_journal **ret_journal, struct atl_error *err)
{
    int result = sd_journal_open(ret_journal, SD_JOURNAL_LOCAL_ONLY);
    if (result < 0)
        return atl_fail(err, ATL_E_IO, NULL, "cannot open the journal: %s", strerror(-result));

    if (!sd_journal_has_runtime_files(*ret_journal) && !sd_journal_has_persistent_files(*ret_journal))
        atl_oneshot_warn(call,
                         atl_arena_format(call->arena,
                                          "this node has no journal; the logs of its services are in %s/log",
                                          call->state_dir));
    if ((in->unit != NULL && !match_unit(call, *ret_journal, in->unit)) ||
        (in->priority != NULL && in->priority[0] != '\0' &&
         !match_priority(call, *ret_journal, in->priority)) ||
        (in->kernel && add_match(*ret_journal, "_TRANSPORT", "kernel") < 0))
        return atl_fail(err, ATL_E_IO, NULL, "the journal refuses the filter");
    return ATL_OK;
}

/*
 * Returns a field of the current entry. Control characters become blanks, so that an entry cannot forge
 * another line or send commands to a terminal.
 */
static char *read_field(sd_journal *journal, const char *name, struct atl_arena *arena)
{
    const void *data = NULL;
    size_t size = 0;
    if (sd_journal_get_data(journal, name, &data, &size) < 0)
        return atl_arena_strdup(arena, "");

    size -= strlen(name) + 1;
    size = size < LINE_MAX_BYTES ? size : LINE_MAX_BYTES;
    char *text = atl_arena_alloc(arena, size + 1);
    memcpy(text, (const char *)data + strlen(name) + 1, size);
    for (size_t i = 0; i < size; i++)
        if ((unsigned char)text[i] < ' ' || text[i] == 0x7f)
            text[i] = ' ';
    return text;
}

static int64_t read_time(sd_journal *journal)
{
    uint64_t time_us = 0;
    return sd_journal_get_realtime_usec(journal, &time_us) >= 0 ? (int64_t)(time_us / MICROSECONDS) : 0;
}

/* Formats the current entry as a line. Returns NULL if the filter `service` or `search` excludes it. */
static char *format_entry(struct atl_oneshot *call, sd_journal *journal,
                          const Atoll__Node__V1__JournalRequest *in)
{
    ATL_ARENA_AT_EXIT struct atl_arena scratch = {0};
    const char *program = read_field(journal, "SYSLOG_IDENTIFIER", &scratch);
    const char *message = read_field(journal, "MESSAGE", &scratch);
    if (program[0] == '\0')
        program = read_field(journal, "_COMM", &scratch);
    if ((in->service != NULL && fnmatch(in->service, program, 0) != 0) ||
        (in->search != NULL && strcasestr(message, in->search) == NULL))
        return NULL;

    const char *pid = read_field(journal, "_PID", &scratch);
    char stamp[32] = "";
    struct tm local;
    const time_t time = read_time(journal);
    if (localtime_r(&time, &local) != NULL)
        (void)strftime(stamp, sizeof stamp, "%b %d %H:%M:%S", &local);
    return atl_arena_format(call->arena, "%s %.64s %.64s%s: %s", stamp,
                            read_field(journal, "_HOSTNAME", &scratch), program,
                            pid[0] != '\0' ? atl_arena_format(&scratch, "[%.10s]", pid) : "", message);
}

static char *read_cursor(struct atl_oneshot *call, sd_journal *journal)
{
    ATL_FREE_AT_EXIT char *cursor = NULL;
    return atl_arena_strdup(call->arena, sd_journal_get_cursor(journal, &cursor) >= 0 ? cursor : "");
}

static enum atl_code seek_start(sd_journal *journal, const Atoll__Node__V1__JournalRequest *in,
                                bool is_forward, struct atl_error *err)
{
    const char *cursor = is_forward ? in->startcursor : in->endcursor;
    if (cursor != NULL && sd_journal_seek_cursor(journal, cursor) < 0)
        return atl_fail(err, ATL_E_INVALID, is_forward ? "startcursor" : "endcursor",
                        "the value is not a cursor of the journal");
    if (cursor != NULL)
        return ATL_OK;

    int result = 0;
    if (is_forward)
        result = sd_journal_seek_realtime_usec(journal, (uint64_t)in->since * MICROSECONDS);
    else if (in->has_until)
        result = sd_journal_seek_realtime_usec(journal, (uint64_t)(in->until + 1) * MICROSECONDS - 1);
    else
        result = sd_journal_seek_tail(journal);
    return result < 0 ? atl_fail(err, ATL_E_IO, NULL, "cannot search the journal: %s", strerror(-result))
                      : ATL_OK;
}

/* Moves to the next entry in the direction. Returns false after the last one within the request's limits. */
static bool step(sd_journal *journal, const Atoll__Node__V1__JournalRequest *in, bool is_forward)
{
    const char *start = is_forward ? in->startcursor : in->endcursor;
    do {
        if ((is_forward ? sd_journal_next(journal) : sd_journal_previous(journal)) <= 0)
            return false;
    } while (start != NULL && sd_journal_test_cursor(journal, start) > 0);
    if (!is_forward)
        return read_time(journal) >= in->since;
    return (!in->has_until || read_time(journal) <= in->until) &&
           (in->endcursor == NULL || sd_journal_test_cursor(journal, in->endcursor) <= 0);
}

/* Lists the cursor of the first entry read, the lines, and the cursor of the last entry read. */
static void read_lines(struct atl_oneshot *call, sd_journal *journal,
                       const Atoll__Node__V1__JournalRequest *in, bool is_forward,
                       Atoll__Node__V1__JournalReply *reply)
{
    const struct atl_wait wait = atl_wait_begin(SCAN_TIMEOUT, 0);
    int64_t left = in->lastentries > 0 && in->lastentries < LINES_MAX ? in->lastentries : LINES_MAX;
    size_t capacity = 0;
    char last[1024] = "";
    const char *boot = NULL;
    while (left > 0 && !atl_wait_is_over(&wait) && step(journal, in, is_forward)) {
        ATL_FREE_AT_EXIT char *cursor = NULL;
        if (reply->n_line == 0)
            pb_node_journal_reply_add_line(reply, call->arena, &capacity, read_cursor(call, journal));
        if (sd_journal_get_cursor(journal, &cursor) >= 0)
            (void)atl_copy(last, sizeof last, cursor);
        char *line = format_entry(call, journal, in);
        if (line == NULL)
            continue;
        const char *own_boot = read_field(journal, "_BOOT_ID", call->arena);
        if (boot != NULL && strcmp(boot, own_boot) != 0)
            pb_node_journal_reply_add_line(
                reply, call->arena, &capacity,
                atl_arena_format(call->arena, "-- Boot %s --", is_forward ? own_boot : boot));
        boot = own_boot;
        pb_node_journal_reply_add_line(reply, call->arena, &capacity, line);
        left--;
    }

    if (reply->n_line > 0)
        pb_node_journal_reply_add_line(reply, call->arena, &capacity, atl_arena_strdup(call->arena, last));
    if (atl_wait_is_over(&wait))
        atl_oneshot_warn(call, "the search took too long; continue it at the cursor");
}

static enum atl_code get_journal(struct atl_oneshot *call, const Atoll__Node__V1__JournalRequest *in,
                                 struct atl_error *err)
{
    JOURNAL_AT_EXIT sd_journal *journal = NULL;
    bool is_forward =
        in->startcursor != NULL || (in->has_since && in->lastentries == 0 && in->endcursor == NULL);
    ATL_TRY(open_journal(call, in, &journal, err));
    ATL_TRY(seek_start(journal, in, is_forward, err));

    auto reply = pb_node_journal_reply_new(call->arena);
    read_lines(call, journal, in, is_forward, reply);
    for (size_t i = 0; !is_forward && i < reply->n_line / 2; i++) {
        char *line = reply->line[i];
        reply->line[i] = reply->line[reply->n_line - 1 - i];
        reply->line[reply->n_line - 1 - i] = line;
    }

    const char *cursor = is_forward ? in->startcursor : in->endcursor;
    while (cursor != NULL && reply->n_line < 2)
        pb_node_journal_reply_add_line(reply, call->arena, NULL, cursor);
    call->output = &reply->base;
    return ATL_OK;
}

static enum atl_code parse_local_time(const char *text, const char *field, int64_t *ret_time,
                                      struct atl_error *err)
{
    int64_t seconds = 0;
    struct tm parts;
    if (text == NULL)
        return ATL_OK;
    if (!atl_text_date(text, &seconds) || gmtime_r(&(const time_t){seconds}, &parts) == NULL)
        return atl_fail(err, ATL_E_INVALID, field, "'%s' is not a valid time", text);

    parts.tm_isdst = -1;
    seconds = mktime(&parts);
    *ret_time = seconds > 0 ? seconds : 0;
    return ATL_OK;
}

static enum atl_code get_syslog(struct atl_oneshot *call, const Atoll__Node__V1__SyslogRequest *in,
                                struct atl_error *err)
{
    JOURNAL_AT_EXIT sd_journal *journal = NULL;
    auto filter = pb_node_journal_request();
    filter.unit = in->service;
    filter.has_until = in->until != NULL;
    ATL_TRY(parse_local_time(in->since, "since", &filter.since, err));
    ATL_TRY(parse_local_time(in->until, "until", &filter.until, err));
    ATL_TRY(open_journal(call, &filter, &journal, err));
    ATL_TRY(seek_start(journal, &filter, true, err));

    size_t limit = in->has_limit ? (size_t)in->limit : SYSLOG_DEFAULT_LINES;
    limit = limit > 0 && limit < LINES_MAX ? limit : LINES_MAX;
    auto reply = pb_node_syslog_reply_new(call->arena);
    const struct atl_wait wait = atl_wait_begin(SCAN_TIMEOUT, 0);
    size_t capacity = 0;
    while (!atl_wait_is_over(&wait) && step(journal, &filter, true)) {
        if (reply->total++ < in->start || reply->n_entry >= limit)
            continue;
        auto line = pb_node_syslog_line_new(call->arena);
        pb_node_syslog_line_set_n(line, reply->total);
        line->t = format_entry(call, journal, &filter);
        pb_node_syslog_reply_add_entry(reply, call->arena, &capacity, line);
    }

    if (atl_wait_is_over(&wait))
        atl_oneshot_warn(call, "the journal is too long to count; narrow it with 'since'");
    reply->has_total = true;
    call->output = &reply->base;
    return ATL_OK;
}

ATL_ONESHOT(node_v1_NodeServices_GetJournal) = {.answer = get_journal};
ATL_ONESHOT(node_v1_NodeServices_GetSyslog) = {.answer = get_syslog};
