/* Table tests of the local agent's core: each row has a situation and the expected actions. */
#include "atl_test.h"

#include "core/lrm.h"
#include "pure/codec/codec.h"

static char here[] = "pve1", elsewhere[] = "pve2", boot[] = "now", earlier[] = "earlier";
constexpr int NOW = 100000;
constexpr int RUN = 7;
constexpr int SERVICES = 8;

/*
 * A situation is a list of words; times are in ms before now:
 * - quorate, maintenance, armed, nowatchdog, nodevice, alone, underway, lost, releasing, overdue,
 *   unsaid (the heartbeat does not report an armed watchdog), disarming, stuck, pair (two votes),
 *   unwatched (the heartbeat has that flag)
 * - reset=MS (that the device needs), refused=MS (a disarm)
 * - renewed=MS, attempted=MS, tick=MS, order=WORD, arm=STATE, policy=WORD
 * - lock=mine, run (from an earlier run), boot (from an earlier boot), fenced,
 *   taken (fenced, with this process's incarnation)
 * - report=MODE:STATE[:AGE], told=SID/COMMAND/OUTCOME (in the report)
 * - SID=STATE/COMMAND[/FLAG...] with the flags here, run, unknown, busy, elsewhere (on another node),
 *   to=NODE, done, failed, refused
 *
 * The actions:
 * - feed+MS (the deadline, from now), arm, disarm, finished, acquire, renew, release
 * - ACTION SID [TARGET], report STATE MODE [SID/COMMAND/OUTCOME...]
 */
struct given {
    Atoll__Ha__V1__LrmView view;
    Atoll__Ha__V1__NodeLock lock;
    Atoll__Ha__V1__Heartbeat heartbeat;
    Atoll__Bus__V1__Revision revision;
    Atoll__Ha__V1__Arm arm;
    Atoll__Ha__V1__Settings settings;
    Atoll__Ha__V1__LrmReport report;
    Atoll__Ha__V1__JobResult reported[SERVICES];
    Atoll__Ha__V1__JobResult *reported_list[SERVICES];
    Atoll__Ha__V1__LocalResource local[SERVICES];
    Atoll__Ha__V1__LocalResource *list[SERVICES];
    Atoll__Ha__V1__ResourceRecord record[SERVICES];
    Atoll__Ha__V1__JobResult result[SERVICES];
    char words[1024];
};

static char *split_word(char **rest, char separator)
{
    char *word = *rest;
    char *end = strchr(word, separator);
    *rest = end == NULL ? word + strlen(word) : end + 1;
    if (end != NULL)
        *end = '\0';
    return word;
}

static void parse_lock(struct given *given, const char *who)
{
    atoll__ha__v1__node_lock__init(&given->lock);
    atoll__ha__v1__heartbeat__init(&given->heartbeat);
    given->lock.node = here;
    given->lock.incarnation = strcmp(who, "mine") == 0 || strcmp(who, "taken") == 0 ? RUN : RUN - 1;
    given->lock.boot = strcmp(who, "boot") == 0 ? earlier : boot;
    given->lock.fenced = given->lock.has_fenced = strcmp(who, "fenced") == 0 || strcmp(who, "taken") == 0;
    given->lock.feed_horizon_ms = 2500;
    given->lock.watchdog_ms = 2000;
    given->lock.margin_ms = 500;
    given->heartbeat.incarnation = given->lock.incarnation;
    given->heartbeat.sequence = 41;
    given->heartbeat.has_armed = given->heartbeat.armed = strcmp(who, "mine") == 0;
    given->view.lock = &given->lock;
    given->view.heartbeat = &given->heartbeat;
}

static void parse_outcome(Atoll__Ha__V1__JobResult *result, const char *sid, uint64_t command,
                          const char *outcome)
{
    atoll__ha__v1__job_result__init(result);
    result->sid = (char *)(uintptr_t)sid;
    result->command = command;
    result->outcome = (char *)(uintptr_t)outcome;
}

static void parse_resource(struct given *given, char *sid, char *rest)
{
    size_t at = given->view.n_service++;
    Atoll__Ha__V1__LocalResource *local = &given->local[at];
    Atoll__Ha__V1__ResourceRecord *record = &given->record[at];
    atoll__ha__v1__local_resource__init(local);
    atoll__ha__v1__resource_record__init(record);
    given->list[at] = local;
    local->sid = sid;
    local->service = record;
    local->has_known = local->known = 1;
    record->state = split_word(&rest, '/');
    record->node = here;
    record->command = strtoull(split_word(&rest, '/'), NULL, 10);
    while (*rest != '\0') {
        char *flag = split_word(&rest, '/');
        if (strcmp(flag, "here") == 0)
            local->has_here = local->here = 1;
        else if (strcmp(flag, "run") == 0)
            local->has_here = local->here = local->has_running = local->running = 1;
        else if (strcmp(flag, "unknown") == 0)
            local->known = 0;
        else if (strcmp(flag, "busy") == 0)
            local->has_busy_command = 1;
        else if (strcmp(flag, "elsewhere") == 0)
            record->node = elsewhere;
        else if (strncmp(flag, "to=", 3) == 0)
            record->target = flag + 3;
        else {
            parse_outcome(&given->result[at], sid, record->command, flag);
            local->result = &given->result[at];
        }
    }
    local->busy_command = record->command;
}

static void parse_report(struct given *given, char *rest)
{
    atoll__ha__v1__lrm_report__init(&given->report);
    given->report.incarnation = RUN;
    given->report.mode = split_word(&rest, ':');
    given->report.state = split_word(&rest, ':');
    given->report.result = given->reported_list;
    given->view.report = &given->report;
    given->view.has_report_age_ms = 1;
    given->view.report_age_ms = strtoull(rest, NULL, 10);
}

static void parse_reported(struct given *given, char *rest)
{
    size_t at = given->report.n_result++;
    char *sid = split_word(&rest, '/');
    uint64_t command = strtoull(split_word(&rest, '/'), NULL, 10);
    parse_outcome(&given->reported[at], sid, command, rest);
    given->reported_list[at] = &given->reported[at];
}

static void parse_value(struct given *given, char *key, char *value)
{
    Atoll__Ha__V1__LrmView *view = &given->view;
    if (strcmp(key, "renewed") == 0) {
        view->has_renewed_ms = 1;
        view->renewed_ms = NOW - strtoull(value, NULL, 10);
    } else if (strcmp(key, "attempted") == 0) {
        view->has_attempted_ms = 1;
        view->attempted_ms = NOW - strtoull(value, NULL, 10);
    } else if (strcmp(key, "reset") == 0) {
        view->reset_ms = (uint32_t)strtoul(value, NULL, 10);
    } else if (strcmp(key, "refused") == 0) {
        view->has_disarm_refused_ms = 1;
        view->disarm_refused_ms = NOW - strtoull(value, NULL, 10);
    } else if (strcmp(key, "tick") == 0) {
        view->has_tick_ms = 1;
        view->tick_ms = (uint32_t)strtoul(value, NULL, 10);
    } else if (strcmp(key, "order") == 0) {
        view->order = value;
    } else if (strcmp(key, "arm") == 0) {
        atoll__ha__v1__arm__init(&given->arm);
        given->arm.state = value;
        view->arm = &given->arm;
    } else if (strcmp(key, "policy") == 0) {
        atoll__ha__v1__settings__init(&given->settings);
        given->settings.shutdown_policy = value;
        view->settings = &given->settings;
    } else if (strcmp(key, "lock") == 0) {
        parse_lock(given, value);
    } else if (strcmp(key, "report") == 0) {
        parse_report(given, value);
    } else if (strcmp(key, "told") == 0) {
        parse_reported(given, value);
    } else {
        parse_resource(given, key, value);
    }
}

static void parse_situation(struct given *given, const char *words)
{
    memset(given, 0, sizeof *given);
    Atoll__Ha__V1__LrmView *view = &given->view;
    atoll__ha__v1__lrm_view__init(view);
    atoll__bus__v1__revision__init(&given->revision);
    (void)snprintf(given->words, sizeof given->words, "%s", words);
    view->node = here;
    view->now_ms = NOW;
    view->incarnation = RUN;
    view->boot = boot;
    view->service = given->list;
    view->lock_revision = view->heartbeat_revision = view->report_revision = &given->revision;
    char *rest = given->words;
    while (*rest != '\0') {
        char *word = split_word(&rest, ' ');
        char *value = strchr(word, '=');
        if (value != NULL) {
            *value = '\0';
            parse_value(given, word, value + 1);
        }
        view->quorate |= strcmp(word, "quorate") == 0;
        view->maintenance |= strcmp(word, "maintenance") == 0;
        view->armed |= strcmp(word, "armed") == 0;
        view->watchdog_down |= strcmp(word, "nowatchdog") == 0;
        view->alone |= strcmp(word, "alone") == 0;
        if (strcmp(word, "nodevice") == 0)
            view->no_watchdog = elsewhere; /* any text */
        view->in_flight |= strcmp(word, "underway") == 0;
        view->disarming |= strcmp(word, "disarming") == 0;
        view->watchdog_stuck |= strcmp(word, "stuck") == 0;
        view->lost |= strcmp(word, "lost") == 0;
        view->overdue |= strcmp(word, "overdue") == 0;
        view->releasing |= strcmp(word, "releasing") == 0;
        view->two_votes |= strcmp(word, "pair") == 0;
        given->heartbeat.unwatched |= strcmp(word, "unwatched") == 0;
        given->heartbeat.armed &= strcmp(word, "unsaid") != 0 && !given->heartbeat.unwatched;
    }
}

static void format_report(const Atoll__Store__V1__TxnRequest *txn, struct atl_buf *out)
{
    const ProtobufCBinaryData *bytes = &txn->operation[0]->content;
    Atoll__Ha__V1__LrmReport *report = atoll__ha__v1__lrm_report__unpack(NULL, bytes->len, bytes->data);
    assert_non_null(report);
    atl_buf_printf(out, "report %s %s", report->state, report->mode);
    for (size_t i = 0; i < report->n_result; i++)
        atl_buf_printf(out, " %s/%llu/%s", report->result[i]->sid,
                       (unsigned long long)report->result[i]->command, report->result[i]->outcome);
    atl_buf_printf(out, "; ");
    atoll__ha__v1__lrm_report__free_unpacked(report, NULL);
}

/* Formats the actions. Includes the report only if `report` is set. */
static void format_plan(const Atoll__Ha__V1__LrmPlan *plan, bool report, struct atl_buf *out)
{
    if (plan->has_feed_until_ms)
        atl_buf_printf(out, "feed+%llu; ", (unsigned long long)(plan->feed_until_ms - NOW));
    if (plan->arm)
        atl_buf_printf(out, "arm; ");
    if (plan->disarm)
        atl_buf_printf(out, "disarm; ");
    if (plan->lock_action != NULL)
        atl_buf_printf(out, "%s; ", plan->lock_action);
    for (size_t i = 0; i < plan->n_job; i++)
        atl_buf_printf(out, "%s %s%s%s; ", plan->job[i]->action, plan->job[i]->sid,
                       plan->job[i]->target ? " " : "", plan->job[i]->target ? plan->job[i]->target : "");
    if (plan->finished)
        atl_buf_printf(out, "finished; ");
    if (report && plan->report_txn != NULL)
        format_report(plan->report_txn, out);
}

struct row {
    const char *given;
    const char *then;
};

static void check_cases(const struct row *rows, size_t count, bool report)
{
    for (size_t i = 0; i < count; i++) {
        struct given given;
        parse_situation(&given, rows[i].given);
        ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
        struct atl_buf out = {0};
        format_plan(lrm_round(&given.view, &arena), report, &out);
        char *end = out.length >= 2 ? out.data + out.length - 2 : NULL;
        if (end != NULL)
            *end = '\0';
        const char *got = out.data == NULL || out.length == 0 ? "" : out.data;
        if (strcmp(got, rows[i].then) != 0)
            fail_msg("given: %s\n  expected: %s\n  got:      %s", rows[i].given, rows[i].then, got);
        atl_buf_done(&out);
    }
}

#define HELD "quorate lock=mine armed renewed=300 attempted=300 "
#define DUE  "quorate lock=mine armed renewed=500 attempted=500 "

static void it_gets_and_keeps_the_lock(void **)
{
    static const struct row rows[] = {
        {"quorate", ""},
        {"quorate vm:1=request_start/1/here", "acquire"},
        {"vm:1=request_start/1/here", ""}, /* no quorum */
        {"quorate nowatchdog vm:1=request_start/1/here", ""},
        {"quorate underway vm:1=request_start/1/here", ""},
        {"quorate attempted=499 vm:1=request_start/1/here", ""},
        {"quorate attempted=500 vm:1=request_start/1/here", "acquire"},
        {"quorate vm:1=migrate/1/elsewhere/to=pve1", "acquire"}, /* an incoming guest */
        {"quorate vm:1=migrate/1/elsewhere/to=pve3", ""},
        {"quorate vm:1=stopped/1/here", ""},
        {"quorate vm:1=stopped/1/run", "acquire"}, /* to stop it */
        {"quorate vm:1=freeze/1/run", ""},
        {"quorate vm:1=ignored/1/run", ""},
        {"quorate vm:1=error/1/run", ""},
        {"quorate vm:1=recovery/1/here", ""},
        {HELD "vm:1=started/1/run tick=3000", "feed+2200"}, /* the lock was taken with a tick of 500 */
        {DUE "vm:1=started/1/run tick=3000", "feed+2000; renew"},
        {"lock=run vm:1=started/1/run", "acquire"}, /* restarted: even without quorum */
        {"lock=run", "acquire"},
        {"lock=run armed nowatchdog vm:1=started/1/run", "acquire"},
        {"lock=boot vm:1=started/1/here", ""},
        {"quorate lock=boot vm:1=started/1/here", "acquire"},
        {"quorate lock=boot", "acquire"}, /* or the manager would fence the node */
        {"quorate lock=fenced vm:1=started/1/here", ""},
        {"quorate lock=mine renewed=499 attempted=499 armed vm:1=started/1/run", "feed+2001"},
        {"quorate lock=mine renewed=500 attempted=500 armed vm:1=started/1/run", "feed+2000; renew"},
        {"quorate lock=mine renewed=900 attempted=400 armed vm:1=started/1/run", "feed+1600"},
        {"lock=mine renewed=500 attempted=500 armed vm:1=started/1/run", "feed+2000; renew"},
        {"quorate lock=mine attempted=600 vm:1=started/1/run",
         "arm; renew"}, /* the reply to its acquisition was lost */
        {"quorate lock=mine nowatchdog renewed=600 attempted=600 vm:1=request_start/1/here", "release"},
    };
    check_cases(rows, ATL_COUNT(rows), false);
}

static void it_feeds_only_while_a_renewal_is_fresh(void **)
{
    static const struct row rows[] = {
        {"quorate lock=mine armed renewed=2499 attempted=100 vm:1=started/1/run", "feed+1"},
        {"quorate lock=mine armed renewed=2500 attempted=100 vm:1=started/1/run", ""},
        {"quorate lock=mine armed renewed=2500 attempted=500 vm:1=started/1/run", "renew"},
        {"quorate lock=mine armed renewed=300 lost attempted=300 vm:1=started/1/run",
         "feed+2200"}, /* of an older lock */
        {"quorate lock=fenced armed renewed=300 vm:1=started/1/run", ""},
        {"quorate lock=fenced lost armed renewed=300 vm:1=started/1/run", ""},
        {"quorate lock=run armed renewed=300 vm:1=started/1/run", ""}, /* another run has it */
        {"quorate lock=taken armed renewed=600 vm:1=started/1/run", ""},
        {"quorate lost armed renewed=300 vm:1=started/1/run", ""},
        {"quorate lost renewed=300 vm:1=request_start/1/here", "acquire"}, /* nothing ran under it */
        {"quorate armed vm:1=started/1/run", "acquire"},
        {"quorate lock=mine armed vm:1=started/1/run", "renew"},
    };
    check_cases(rows, ATL_COUNT(rows), false);
}

static void it_arms_before_the_first_start(void **)
{
    static const struct row rows[] = {
        {"quorate lock=mine renewed=300 attempted=300 vm:1=request_start/1/here", "arm"},
        {HELD "vm:1=request_start/1/here", "feed+2200; start vm:1"},
        {"lock=mine armed renewed=300 attempted=300 vm:1=request_start/1/here", "feed+2200"},
        {"quorate lock=mine armed renewed=2500 attempted=300 vm:1=request_start/1/here", ""},
        {"quorate lock=mine armed attempted=300 vm:1=request_start/1/here", ""},
        {"quorate lock=run armed attempted=300 vm:1=request_start/1/here", ""},
        {HELD "unsaid vm:1=request_start/1/here", "feed+2200; renew; start vm:1"},
        {HELD "unsaid underway vm:1=request_start/1/here", "feed+2200; start vm:1"},
        {HELD "releasing vm:1=request_start/1/here", "feed+2200"},
        {HELD "releasing vm:1=stopped/1/run", "feed+2200; stop vm:1"},
        {HELD "vm:1=request_start/1", "feed+2200"},                /* its file is elsewhere */
        {HELD "vm:1=request_start/1/here/elsewhere", "feed+2200"}, /* not ours */
        {HELD "vm:1=request_start/1/here/unknown", "feed+2200"},
        {HELD "vm:1=request_start/1/here/busy", "feed+2200"},
        {HELD "vm:1=request_start/1/here/failed", "feed+2200"},
        {HELD "vm:1=request_start/1/here/refused", "feed+2200"},
        {HELD "vm:1=request_start/1/run", "feed+2200"},
    };
    check_cases(rows, ATL_COUNT(rows), false);
}

static void one_node_alone_needs_no_watchdog(void **)
{
    static const struct row rows[] = {
        {"quorate lock=mine renewed=300 attempted=300 nodevice vm:1=request_start/1/here", "arm"},
        {"quorate lock=mine renewed=300 attempted=300 alone vm:1=request_start/1/here", "arm"},
        {"quorate lock=mine renewed=300 attempted=300 alone nodevice vm:1=request_start/1/here",
         "arm; start vm:1"},
        {"quorate lock=mine renewed=300 attempted=300 alone nowatchdog vm:1=request_start/1/here",
         "start vm:1"},
        {"quorate alone nowatchdog vm:1=request_start/1/here", "acquire"},
        {"quorate nowatchdog vm:1=request_start/1/here", ""},
    };
    check_cases(rows, ATL_COUNT(rows), false);
}

static void two_votes_never_arm_a_watchdog(void **)
{
    static const struct row rows[] = {
        {"quorate pair nowatchdog vm:1=request_start/1/here", "acquire"},
        /* A guest starts only after the managers can read that the node has no watchdog. */
        {"quorate pair lock=mine unsaid renewed=300 attempted=300 vm:1=request_start/1/here", ""},
        {"quorate pair lock=mine unwatched renewed=300 attempted=300 vm:1=request_start/1/here",
         "start vm:1"},
        {"quorate pair lock=mine unwatched renewed=300 attempted=300 vm:1=migrate/1/run/to=pve2",
         "migrate vm:1 pve2"},
        /* The third vote has gone. */
        {HELD "pair vm:1=started/1/run", "feed+2200"},
        {HELD "pair unwatched vm:1=started/1/run", "feed+2200; disarm"},
        {HELD "pair unwatched attempted=100 vm:1=started/1/run", "feed+2200"},
        {HELD "pair unwatched underway vm:1=started/1/run", "feed+2200"},
        {HELD "pair unwatched refused=100 vm:1=started/1/run", "feed+2200"},
        /* A restarted agent does not know the votes yet, and then learns of a third one. */
        {"lock=mine unwatched renewed=300 attempted=300 vm:1=started/1/run", ""},
        {"quorate lock=mine unwatched renewed=300 attempted=300 vm:1=started/1/run", "arm"},
    };
    check_cases(rows, ATL_COUNT(rows), false);
}

static void only_harmless_locks_are_ignored(void **)
{
    assert_true(lrm_lock_may_be_ignored("memory: 64\nlock: backup\n"));
    assert_true(lrm_lock_may_be_ignored("lock: migrate"));
    assert_false(lrm_lock_may_be_ignored("lock: create\nmemory: 64\n"));
    assert_false(lrm_lock_may_be_ignored("lock: backups\n"));
    assert_false(lrm_lock_may_be_ignored("memory: 64\n\n[before]\nlock: backup\n"));
    assert_false(lrm_lock_may_be_ignored(""));
}

static void it_executes_the_managers_orders(void **)
{
    static const struct row rows[] = {
        {HELD "vm:1=started/1/here", "feed+2200; start vm:1"},
        {HELD "vm:1=started/1/here/done", "feed+2200; start vm:1"},
        {HELD "vm:1=started/1/here/failed", "feed+2200"},
        {HELD "vm:1=request_stop/1/run", "feed+2200; stop vm:1"},
        {HELD "vm:1=request_stop/1/run/failed", "feed+2200"},
        {HELD "vm:1=request_stop/1/here", "feed+2200"},
        {HELD "vm:1=stopped/1/run", "feed+2200; stop vm:1"},
        {"lock=mine armed renewed=300 attempted=300 vm:1=request_stop/1/run", "feed+2200; stop vm:1"},
        {HELD "vm:1=migrate/1/run/to=pve2", "feed+2200; migrate vm:1 pve2"},
        {HELD "vm:1=migrate/1/run/to=pve2/failed", "feed+2200"},
        {HELD "vm:1=migrate/1/run", "feed+2200"},
        {HELD "vm:1=migrate/1/to=pve2", "feed+2200"},
        {"lock=mine armed renewed=300 attempted=300 vm:1=migrate/1/run/to=pve2", "feed+2200"},
        {HELD "vm:1=relocate/1/here/to=pve2", "feed+2200; relocate vm:1 pve2"},
        {HELD "vm:1=request_start_balance/1/here/to=pve2", "feed+2200; relocate vm:1 pve2"},
        {HELD "vm:1=freeze/1/run vm:2=started/1/run", "feed+2200"},
        {HELD "vm:1=error/1/run vm:2=started/1/run", "feed+2200"},
        {HELD "vm:1=ignored/1/here vm:2=started/1/run", "feed+2200"},
        {HELD "vm:1=novelty/1/here", "feed+2200"},
    };
    check_cases(rows, ATL_COUNT(rows), false);
}

static void it_releases_an_unneeded_lock(void **)
{
    static const struct row rows[] = {
        {"quorate lock=mine armed renewed=500 attempted=500", "feed+2000; release"},
        {"quorate lock=mine armed renewed=500 attempted=500 vm:1=stopped/1/here", "feed+2000; release"},
        {"quorate lock=mine armed renewed=500 attempted=500 vm:1=stopped/1/here/unknown", "feed+2000; renew"},
        {"quorate lock=mine armed renewed=500 attempted=500 vm:1=stopped/1/here/busy", "feed+2000; renew"},
        {"quorate armed renewed=500 attempted=100", "feed+2000; disarm"},
        {"quorate armed renewed=500 underway", "feed+2000"},
        {"quorate armed renewed=500 attempted=500 vm:1=request_start/1/here", "feed+2000; acquire"},
        {"quorate armed renewed=2500 attempted=500", "acquire"}, /* uncertain: acquire the lock first */
        {"quorate armed", "acquire"},                            /* an earlier run released it and died */
    };
    check_cases(rows, ATL_COUNT(rows), false);
}

static void it_stops_cleanly(void **)
{
    static const struct row rows[] = {
        {DUE "order=stop vm:1=started/1/run", "feed+2000; renew"}, /* waits to be frozen */
        {DUE "order=stop vm:1=freeze/1/run", "feed+2000; release"},
        {DUE "order=stop vm:1=freeze/1/run/busy", "feed+2000; renew"},
        {DUE "order=stop vm:1=request_start/1/here", "feed+2000; renew"},
        {"quorate armed renewed=500 order=stop vm:1=freeze/1/run", "feed+2000; disarm"},
        {"quorate armed renewed=500 attempted=500 order=stop vm:1=started/1/run", "feed+2000; acquire"},
        {"quorate renewed=500 order=stop vm:1=freeze/1/run", ""}, /* not reported yet */
        {"quorate order=stop report=restart:wait_for_agent_lock vm:1=freeze/1/run", "finished"},
        {"order=stop", "finished"},
        {"quorate order=stop vm:1=request_start/1/here report=restart:wait_for_agent_lock", "finished"},
        {"quorate order=stop vm:1=freeze/1/run/busy report=restart:wait_for_agent_lock", ""},
        {DUE "order=shutdown policy=failover vm:1=started/1/run", "feed+2000; renew; stop vm:1"},
        {DUE "order=shutdown policy=failover vm:1=started/1/here", "feed+2000; release"},
        {DUE "order=shutdown vm:1=started/1/here", "feed+2000; release"}, /* conditional */
        {DUE "order=reboot vm:1=started/1/here", "feed+2000; renew"},
        {DUE "order=reboot vm:1=freeze/1/run", "feed+2000; renew; stop vm:1"},
        {DUE "order=reboot vm:1=freeze/1/here", "feed+2000; release"},
        {DUE "order=reboot policy=failover vm:1=started/1/here", "feed+2000; release"},
        {DUE "order=shutdown policy=freeze vm:1=started/1/run", "feed+2000; renew; stop vm:1"},
        {DUE "order=shutdown policy=freeze vm:1=started/1/here", "feed+2000; renew"},
        {DUE "order=shutdown policy=migrate vm:1=started/1/run", "feed+2000; renew"},
        {DUE "order=shutdown policy=migrate vm:1=migrate/1/run/to=pve2",
         "feed+2000; renew; migrate vm:1 pve2"},
        {DUE "order=shutdown policy=migrate vm:1=started/1/elsewhere", "feed+2000; release"},
        {DUE "order=reboot policy=migrate overdue vm:1=started/1/run", "feed+2000; renew; stop vm:1"},
        {DUE "order=reboot policy=migrate overdue vm:1=started/1/here", "feed+2000; release"},
        {DUE "order=shutdown vm:1=ignored/1/run", "feed+2000; release"},
        {DUE "order=shutdown vm:1=error/1/run", "feed+2000; renew; stop vm:1"},
        {DUE "arm=disarming vm:1=started/1/run", "feed+2000; renew"},
        {DUE "arm=disarming vm:1=freeze/1/run", "feed+2000; release"},
        {"quorate armed renewed=500 arm=disarming vm:1=ignored/1/run", "feed+2000; disarm"},
        {"quorate order=shutdown vm:1=error/1/run", "stop vm:1"}, /* runs without a lock */
        {"quorate order=shutdown vm:1=error/1/run/busy report=shutdown:wait_for_agent_lock", ""},
        {"quorate order=shutdown vm:1=ignored/1/run report=shutdown:wait_for_agent_lock", "finished"},
        {"quorate order=reboot arm=disarmed policy=migrate vm:1=freeze/1/run", "stop vm:1"},
        {"quorate order=reboot arm=disarmed vm:1=ignored/1/run", "stop vm:1"},
        {"quorate order=stop arm=disarmed vm:1=freeze/1/run report=restart:wait_for_agent_lock", "finished"},
        {"quorate arm=disarmed vm:1=request_start/1/here", ""},
        {"quorate arm=armed vm:1=request_start/1/here", "acquire"},
        {"quorate order=run vm:1=request_start/1/here", "acquire"},
    };
    check_cases(rows, ATL_COUNT(rows), false);
}

static void it_reports_to_the_manager(void **)
{
    static const struct row rows[] = {
        {"quorate", "report wait_for_agent_lock active"},
        {"quorate report=active:wait_for_agent_lock", ""},
        {"quorate report=active:wait_for_agent_lock:4999", ""},
        {"quorate report=active:wait_for_agent_lock:5000", "report wait_for_agent_lock active"},
        {"quorate report=active:active", "report wait_for_agent_lock active"},
        {HELD "vm:1=request_start/3/run", "feed+2200; report active active vm:1/3/done"},
        {HELD "vm:1=request_start/3/here/busy", "feed+2200; report active active"},
        {HELD "vm:1=request_start/3/here/failed", "feed+2200; report active active vm:1/3/failed"},
        {"quorate lock=mine renewed=300 attempted=300 vm:1=request_start/3/run", "arm; report active active"},
        {HELD "vm:1=request_stop/3/here", "feed+2200; report active active vm:1/3/done"},
        {HELD "vm:1=migrate/3/to=pve2", "feed+2200; report active active vm:1/3/done"},
        {HELD "vm:1=migrate/3/run/to=pve2/refused", "feed+2200; report active active vm:1/3/refused"},
        {HELD "vm:1=freeze/3/run vm:2=started/2/run", "feed+2200; report active active vm:2/2/done"},
        /* an earlier run reported the result of the same order */
        {HELD "report=active:active told=vm:1/3/failed vm:1=request_start/3/here", "feed+2200"},
        {HELD "report=active:active told=vm:1/2/failed vm:1=request_start/3/here",
         "feed+2200; start vm:1; report active active"},
        {"quorate lock=fenced armed renewed=300", "report lost_agent_lock active"},
        {"quorate maintenance", "report maintenance maintenance"},
        {HELD "maintenance vm:1=started/1/run/done", "feed+2200; report maintenance maintenance vm:1/1/done"},
        {"quorate order=stop", "report wait_for_agent_lock restart"},
        {"quorate order=reboot", "report wait_for_agent_lock reboot"},
        {"quorate order=shutdown maintenance", "report maintenance shutdown"},
    };
    check_cases(rows, ATL_COUNT(rows), true);
}

static bool has_compare(const Atoll__Store__V1__TxnRequest *txn, const char *path, bool absent)
{
    for (size_t i = 0; i < txn->n_compare; i++)
        if (strcmp(txn->compare[i]->path, path) == 0)
            return absent ? txn->compare[i]->absent : txn->compare[i]->revision != NULL;
    return false;
}

static void every_write_compares(void **)
{
    struct given given;
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    parse_situation(&given, "quorate vm:1=started/1/here");
    Atoll__Ha__V1__LrmPlan *plan = lrm_round(&given.view, &arena);
    assert_true(has_compare(plan->lock_txn, ".state/ha/lock/pve1", true));
    assert_true(has_compare(plan->lock_txn, ".state/ha/beat/node/pve1", true));
    assert_true(has_compare(plan->report_txn, ".state/ha/lrm/pve1", true));
    static const char *const held[] = {"quorate lock=run vm:1=started/1/here", DUE "vm:1=started/1/run",
                                       DUE "report=active:active"};
    for (size_t i = 0; i < ATL_COUNT(held); i++) {
        parse_situation(&given, held[i]);
        plan = lrm_round(&given.view, &arena);
        assert_true(has_compare(plan->lock_txn, ".state/ha/lock/pve1", false));
        assert_true(has_compare(plan->lock_txn, ".state/ha/beat/node/pve1", false));
    }
    parse_situation(&given, DUE "vm:1=started/1/run");
    plan = lrm_round(&given.view, &arena);
    assert_true(has_compare(plan->report_txn, ".state/ha/lock/pve1", false));
}

static bool reports_armed(const char *words)
{
    struct given given;
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    parse_situation(&given, words);
    const Atoll__Store__V1__TxnRequest *txn = lrm_round(&given.view, &arena)->lock_txn;
    const ProtobufCBinaryData *bytes = &txn->operation[txn->n_operation - 1]->content;
    Atoll__Ha__V1__Heartbeat *heartbeat = atoll__ha__v1__heartbeat__unpack(NULL, bytes->len, bytes->data);
    bool armed = heartbeat->armed;
    atoll__ha__v1__heartbeat__free_unpacked(heartbeat, NULL);
    return armed;
}

static void a_heartbeat_says_whether_the_watchdog_runs(void **)
{
    assert_true(reports_armed("quorate lock=mine unsaid armed renewed=500 vm:1=started/1/run"));
    assert_false(reports_armed("quorate lock=mine unsaid renewed=500 vm:1=started/1/run"));
    assert_true(
        reports_armed("quorate lock=mine nowatchdog renewed=500 vm:1=started/1/run")); /* still armed */
    assert_false(reports_armed("quorate vm:1=started/1/run"));
    assert_false(reports_armed("quorate armed vm:1=started/1/run")); /* a disarm may be in progress */
    assert_true(reports_armed("quorate armed lock=run vm:1=started/1/run"));
    assert_false(reports_armed("quorate armed lock=boot vm:1=started/1/run"));
}

static bool reports_unwatched(const char *situation)
{
    struct given given;
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    parse_situation(&given, situation);
    const Atoll__Store__V1__TxnRequest *txn = lrm_round(&given.view, &arena)->lock_txn;
    const ProtobufCBinaryData *bytes = &txn->operation[txn->n_operation - 1]->content;
    ProtobufCAllocator allocator = atl_arena_allocator(&arena);
    const Atoll__Ha__V1__Heartbeat *heartbeat =
        atoll__ha__v1__heartbeat__unpack(&allocator, bytes->len, bytes->data);
    assert_false(heartbeat->armed && heartbeat->unwatched);
    return heartbeat->unwatched;
}

static void a_heartbeat_says_unwatched_until_the_watchdog_runs(void **)
{
    assert_true(reports_unwatched(DUE "pair vm:1=started/1/run"));
    assert_true(reports_unwatched("quorate pair vm:1=started/1/run"));
    assert_true(reports_unwatched("quorate alone nodevice vm:1=started/1/run"));
    assert_true(reports_unwatched("quorate nodevice lock=mine unwatched renewed=500 vm:1=started/1/run"));
    assert_true(reports_unwatched("quorate lock=run unwatched vm:1=started/1/run"));
    assert_false(reports_unwatched("quorate lock=boot unwatched vm:1=started/1/run"));
    assert_false(reports_unwatched(DUE "unwatched vm:1=started/1/run"));
}

static void the_horizon_never_shrinks_while_the_watchdog_runs(void **)
{
    struct given given;
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    parse_situation(&given, "quorate lock=run vm:1=started/1/run");
    given.lock.feed_horizon_ms = 15000;
    given.lock.watchdog_ms = 12000;
    Atoll__Ha__V1__LrmPlan *plan = lrm_round(&given.view, &arena);
    const ProtobufCBinaryData *bytes = &plan->lock_txn->operation[0]->content;
    Atoll__Ha__V1__NodeLock *lock = atoll__ha__v1__node_lock__unpack(NULL, bytes->len, bytes->data);
    assert_int_equal(lock->incarnation, RUN);
    assert_int_equal(lock->feed_horizon_ms, 15000);
    assert_int_equal(lock->watchdog_ms, 12000);
    assert_int_equal(lock->margin_ms, 500);
    atoll__ha__v1__node_lock__free_unpacked(lock, NULL);
    /* new settings do not extend the horizon that the lock states */
    parse_situation(&given, "quorate lock=mine armed renewed=2500 attempted=300 vm:1=started/1/run");
    given.view.has_tick_ms = 1;
    given.view.tick_ms = 3000;
    assert_false(lrm_round(&given.view, &arena)->has_feed_until_ms);
    /* neither does the horizon of the shortest tick, 500 ms, if the lock states less */
    parse_situation(&given, "quorate lock=mine armed renewed=450 attempted=300 vm:1=started/1/run");
    given.lock.feed_horizon_ms = 400;
    assert_false(lrm_round(&given.view, &arena)->has_feed_until_ms);
    parse_situation(&given, "quorate lock=mine armed renewed=300 attempted=300 vm:1=started/1/run");
    given.lock.feed_horizon_ms = 400;
    assert_int_equal(lrm_round(&given.view, &arena)->feed_until_ms, NOW - 300 + 400);
}

/* The watchdog_ms of the lock that the round writes; 0: it writes none. */
static uint32_t written_reset_ms(const char *situation)
{
    struct given given;
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    parse_situation(&given, situation);
    const Atoll__Store__V1__TxnRequest *txn = lrm_round(&given.view, &arena)->lock_txn;
    if (txn->n_operation < 2)
        return 0;
    const ProtobufCBinaryData *bytes = &txn->operation[0]->content;
    Atoll__Ha__V1__NodeLock *lock = atoll__ha__v1__node_lock__unpack(NULL, bytes->len, bytes->data);
    const uint32_t reset_ms = lock->watchdog_ms;
    atoll__ha__v1__node_lock__free_unpacked(lock, NULL);
    return reset_ms;
}

static void the_lock_states_the_time_of_the_device_before_a_guest_starts(void **)
{
    static const struct row rows[] = {
        {"quorate lock=mine unsaid renewed=0 attempted=0 reset=2000 vm:1=request_start/1/here", "arm"},
        {"quorate lock=mine unsaid renewed=0 attempted=0 reset=6000 vm:1=request_start/1/here", ""},
        {HELD "reset=6000 vm:1=request_start/1/here", "feed+2200"},
    };
    check_cases(rows, ATL_COUNT(rows), false);
    assert_int_equal(written_reset_ms("quorate reset=6000 vm:1=request_start/1/here"), 6000);
    assert_int_equal(written_reset_ms("quorate reset=1000 vm:1=request_start/1/here"), 2000);
    assert_int_equal(written_reset_ms(HELD "unsaid reset=6000 vm:1=request_start/1/here"), 6000);
    assert_int_equal(written_reset_ms(DUE "reset=2000 vm:1=request_start/1/here"), 0);
}

static uint32_t proof_timeout_ms(const char *situation)
{
    struct given given;
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    parse_situation(&given, situation);
    return lrm_round(&given.view, &arena)->timeout_ms;
}

static void a_single_node_proves_its_device_only_for_a_resource(void **)
{
    assert_int_equal(proof_timeout_ms("quorate"), 2000);
    assert_int_equal(proof_timeout_ms("quorate tick=3000"), 12000);
    assert_int_equal(proof_timeout_ms("quorate alone"), 0);
    assert_int_equal(proof_timeout_ms("quorate alone vm:1=request_start/1/here"), 2000);
}

static void it_does_not_end_before_the_watchdog_has_stopped(void **)
{
    static const struct row rows[] = {
        {"order=stop renewed=300", "finished"},
        {"order=stop renewed=300 disarming", ""},
        {"quorate renewed=300 disarming vm:1=request_start/1/here", ""},
        {"quorate order=stop armed renewed=300 refused=5", "feed+2200; acquire"},
        {DUE "order=stop refused=9999", "feed+2000; renew"},
        {DUE "order=stop refused=10000", "feed+2000; release"},
        {"quorate order=stop armed renewed=300 refused=10000", "feed+2200; disarm"},
        {"quorate alone nodevice stuck lock=mine renewed=0 attempted=0 vm:1=request_start/1/here", "arm"},
    };
    check_cases(rows, ATL_COUNT(rows), false);
}

static void it_runs_at_most_64_starts(void **)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct given given;
    Atoll__Ha__V1__LocalResource *many[100];
    parse_situation(
        &given, "quorate lock=mine armed renewed=300 attempted=300 vm:1=request_start/1/here "
                "vm:2=request_start/1/here/busy vm:3=request_stop/1/run vm:4=request_start/1/here/failed");
    given.record[3].command++;
    for (size_t i = 0; i < ATL_COUNT(many); i++)
        many[i] = &given.local[i < 89 ? 0 : 1];
    many[0] = &given.local[3];
    many[99] = &given.local[2];
    given.view.service = many;
    given.view.n_service = ATL_COUNT(many);
    const Atoll__Ha__V1__LrmPlan *plan = lrm_round(&given.view, &arena);
    assert_int_equal(plan->n_job, 55);
    assert_string_equal(plan->job[0]->sid, "vm:1"); /* the retry waits */
    assert_string_equal(plan->job[54]->action, "stop");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(it_gets_and_keeps_the_lock),
        cmocka_unit_test(it_feeds_only_while_a_renewal_is_fresh),
        cmocka_unit_test(it_arms_before_the_first_start),
        cmocka_unit_test(one_node_alone_needs_no_watchdog),
        cmocka_unit_test(two_votes_never_arm_a_watchdog),
        cmocka_unit_test(a_heartbeat_says_unwatched_until_the_watchdog_runs),
        cmocka_unit_test(only_harmless_locks_are_ignored),
        cmocka_unit_test(it_executes_the_managers_orders),
        cmocka_unit_test(it_runs_at_most_64_starts),
        cmocka_unit_test(it_releases_an_unneeded_lock),
        cmocka_unit_test(it_stops_cleanly),
        cmocka_unit_test(the_lock_states_the_time_of_the_device_before_a_guest_starts),
        cmocka_unit_test(a_single_node_proves_its_device_only_for_a_resource),
        cmocka_unit_test(it_does_not_end_before_the_watchdog_has_stopped),
        cmocka_unit_test(it_reports_to_the_manager),
        cmocka_unit_test(every_write_compares),
        cmocka_unit_test(a_heartbeat_says_whether_the_watchdog_runs),
        cmocka_unit_test(the_horizon_never_shrinks_while_the_watchdog_runs),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
