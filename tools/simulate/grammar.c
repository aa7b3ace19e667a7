/*
 * The grammar of scenarios, as documented in docs/internals/simulator.md. Each line is validated before it is
 * executed, so that a misspelt word stops the run instead of looking like a harmless fault.
 *
 * A pattern is a list of words: `on|off` is a choice, `NODE` is a kind (see below), and a trailing `?` marks
 * an optional word. Input may use capitals, and `_` for `-`; it is normalized to the pattern's spelling.
 */
#include <ctype.h>
#include <stdlib.h>
#include <string.h>

#include "sim.h"

#define STATES                                                                                               \
    "request_start|started|request_stop|stopped|migrate|relocate|freeze|fence|recovery|error|ignored|"       \
    "request_start_balance|none"

struct pattern {
    const char *words;
    const char *const *options; /* any of them may follow, in any order */
};

static const char *const node_options[] = {
    "cpus NUMBER", "memory NUMBER", "drift SIGNED", "boot NUMBER",   "no-vote",
    "witness",     "power-fence",   "no-watchdog",  "slow-watchdog", NULL};
static const char *const guest_options[] = {"state started|stopped|enabled|disabled|ignored",
                                            "max-restart COUNT",
                                            "max-relocate COUNT",
                                            "failback 0|1",
                                            "group NAME",
                                            "auto-rebalance 0|1",
                                            "cpus NUMBER",
                                            "memory NUMBER",
                                            "load NUMBER NUMBER",
                                            "bound",
                                            "local",
                                            "start-takes NUMBER",
                                            "move-takes NUMBER",
                                            NULL};
static const char *const group_options[] = {"restricted", "nofailback", NULL};

static const struct pattern lines[] = {
    {"node NAME", node_options},
    {"resource SID NODE", guest_options},
    {"guest SID NODE", guest_options},
    {"rule NAME node-affinity SIDS NODES strict?", NULL},
    {"rule NAME resource-affinity SIDS positive|negative", NULL},
    {"group NAME NODES", group_options},
    {"set shutdown-policy freeze|failover|migrate|conditional", NULL},
    {"set rebalance off|advise|act", NULL},
    {"set rebalance-on-start 0|1", NULL},
    {"set moves-per-hour|tick COUNT", NULL},
    {"seed COUNT", NULL},
    {"delay|at NUMBER", NULL},
    {"power NODE on|off", NULL},
    {"network corosync|etcd? NODE on|off", NULL},
    {"network corosync|etcd? NODE >? NODE on|off", NULL},
    {"reboot|shutdown NODE", NULL},
    {"lrm|crm NODE stop|start|kill", NULL},
    {"mux NODE kill", NULL},
    {"pause NODE lrm|crm|mux|all NUMBER?", NULL},
    {"resume NODE lrm|crm|mux|all", NULL},
    {"disk NODE hang|ok", NULL},
    {"election", NULL},
    {"lose NODE PERCENT", NULL},
    {"watch NODE NUMBER", NULL},
    {"service GUEST started|stopped|enabled|disabled|ignored|delete|stop", NULL},
    {"service GUEST migrate|relocate NODE", NULL},
    {"service SID add NODE", NULL},
    {"maintenance NODE on|off", NULL},
    {"disarm freeze|ignore", NULL},
    {"arm", NULL},
    {"fail-start GUEST COUNT", NULL},
    {"refuse-start GUEST NODE on|off", NULL},
    {"die GUEST", NULL},
    {"slow GUEST NUMBER", NULL},
    {"load GUEST NUMBER NUMBER", NULL},
};

/* The conditions that may follow `expect [within SECONDS]`. */
static const struct pattern expectations[] = {
    {"GUEST on|file NODE", NULL},
    {"GUEST runs|nowhere", NULL},
    {"GUEST state " STATES, NULL},
    {"node NODE online|maintenance|unknown|fence|gone", NULL},
    {"lrm NODE wait_for_agent_lock|active|maintenance|lost_agent_lock|none", NULL},
    {"lock NODE free|held|fenced", NULL},
    {"armed NODE yes|no", NULL},
    {"manager none", NULL},
    {"manager NODE", NULL},
    {"fences|recoveries|resets|managers|starts|migrations COUNT", NULL},
    {"well", NULL},
};

/* --- kinds of words --- */

bool sim_is_number(const char *word, double least, double most)
{
    char *end = NULL;
    double value = strtod(word, &end);
    return end != word && *end == '\0' && value >= least && value <= most && strpbrk(word, "xXnNiI") == NULL;
}

bool sim_is_count(const char *word)
{
    return word[0] != '\0' && word[strspn(word, "0123456789")] == '\0' && strlen(word) <= 18;
}

static bool is_node(const struct sim *sim, const char *word)
{
    return sim_node_find((struct sim *)(uintptr_t)sim, word) != NULL;
}

static bool is_guest(const struct sim *sim, const char *word)
{
    return sim_guest_find((struct sim *)(uintptr_t)sim, word) != NULL;
}

static bool is_sid(const struct sim *, const char *word)
{
    return (strncmp(word, "vm:", 3) == 0 || strncmp(word, "ct:", 3) == 0) && sim_is_count(word + 3);
}

/* "pve1:2" is a node with a priority. */
static bool is_preferred_node(const struct sim *sim, const char *word)
{
    char name[SIM_NAME];
    size_t length = strcspn(word, ":");
    if (length >= sizeof name || (word[length] == ':' && !sim_is_count(word + length + 1)))
        return false;
    (void)snprintf(name, sizeof name, "%.*s", (int)length, word);
    return is_node(sim, name);
}

static bool all_of(const struct sim *sim, const char *list, bool (*fits)(const struct sim *, const char *))
{
    char one[SIM_TEXT];
    for (;;) {
        size_t length = strcspn(list, ",");
        (void)snprintf(one, sizeof one, "%.*s", (int)length, list);
        if (length == 0 || length >= sizeof one || !fits(sim, one))
            return false;
        if (list[length] == '\0')
            return true;
        list += length + 1;
    }
}

static const struct {
    const char *name;
    const char *words; /* in an error: 'x' is ... */
} kinds[] = {
    {"NAME", "not a name"},
    {"NODE", "not a node of this cluster"},
    {"GUEST", "not a guest of this cluster"},
    {"SID", "not a guest id such as vm:100 or ct:101"},
    {"SIDS", "not a list of guests such as vm:100,ct:101"},
    {"NODES", "not a list of nodes such as pve1:2,pve2"},
    {"NUMBER", "not a number of 0 or more"},
    {"SIGNED", "not a number"},
    {"COUNT", "not a whole number"},
    {"PERCENT", "not a number from 0 to 100"},
};

static bool is_kind(const struct sim *sim, size_t kind, const char *word)
{
    const double far = 1e9;
    switch (kind) {
    case 0:
        return true;
    case 1:
        return is_node(sim, word);
    case 2:
        return is_guest(sim, word);
    case 3:
        return is_sid(sim, word);
    case 4:
        return all_of(sim, word, is_sid);
    case 5:
        return all_of(sim, word, is_preferred_node);
    case 6:
        return sim_is_number(word, 0, far);
    case 7:
        return sim_is_number(word, -far, far);
    case 8:
        return sim_is_count(word);
    default:
        return sim_is_number(word, 0, 100);
    }
}

/* --- one word --- */

struct slot {
    const char *text; /* in the pattern */
    size_t length;
    bool optional;
};

/* Reads the next word of a pattern. Returns false at its end. */
static bool next_slot(const char **pattern, struct slot *ret_slot)
{
    *pattern += strspn(*pattern, " ");
    size_t length = strcspn(*pattern, " ");
    if (length == 0)
        return false;
    bool optional = (*pattern)[length - 1] == '?';
    *ret_slot = (struct slot){.text = *pattern, .length = length - optional, .optional = optional};
    *pattern += length;
    return true;
}

static char fold_letter(char letter)
{
    return letter == '_' ? '-' : (char)tolower((unsigned char)letter);
}

/* On a match, rewrites the word in the pattern's spelling. */
static bool match_choice(const struct slot *slot, char *word)
{
    size_t length = strlen(word);
    for (const char *at = slot->text; at < slot->text + slot->length;) {
        const char *end = at;
        size_t same = 0;
        while (end < slot->text + slot->length && *end != '|')
            end++;
        while (same < length && at + same < end && fold_letter(at[same]) == fold_letter(word[same]))
            same++;
        if (same == length && at + same == end) {
            memcpy(word, at, length);
            return true;
        }
        at = end + 1;
    }
    return false;
}

static int kind_of(const struct slot *slot)
{
    for (size_t i = 0; i < ATL_COUNT(kinds); i++)
        if (strlen(kinds[i].name) == slot->length && strncmp(kinds[i].name, slot->text, slot->length) == 0)
            return (int)i;
    return -1;
}

static bool match_word(const struct sim *sim, const struct slot *slot, char *word)
{
    int kind = kind_of(slot);
    return kind >= 0 ? is_kind(sim, (size_t)kind, word) : match_choice(slot, word);
}

/* --- a line --- */

struct match {
    const struct sim *sim;
    char **words;
    size_t count;
    size_t at;            /* number of matched words */
    struct slot expected; /* the next word; text NULL: end of the line */
};

static bool match_words(struct match *match, const char *pattern)
{
    struct slot slot;
    while (next_slot(&pattern, &slot)) {
        if (match->at < match->count && match_word(match->sim, &slot, match->words[match->at])) {
            match->at++;
        } else if (!slot.optional) {
            match->expected = slot;
            return false;
        }
    }
    match->expected = (struct slot){0};
    return true;
}

static bool match_options(struct match *match, const char *const *options)
{
    while (match->at < match->count) {
        const size_t begin = match->at;
        size_t i = 0;
        while (options[i] != NULL && !match_words(match, options[i]) && match->at == begin)
            i++;
        if (options[i] == NULL)
            match->expected = (struct slot){0};
        if (options[i] == NULL || match->expected.text != NULL)
            return false;
    }
    return true;
}

static enum atl_code report_mismatch(const struct match *match, struct atl_error *err)
{
    const struct slot *expected = &match->expected;
    int kind = expected->text != NULL ? kind_of(expected) : -1;
    if (match->at == match->count)
        return atl_fail(err, ATL_E_INVALID, NULL, "missing word after '%s': expected %.*s",
                        match->words[match->count - 1], (int)expected->length, expected->text);
    const char *word = match->words[match->at];
    if (expected->text == NULL)
        return atl_fail(err, ATL_E_INVALID, NULL, "unexpected word '%s'", word);
    if (kind >= 0)
        return atl_fail(err, ATL_E_INVALID, NULL, "'%s' is %s", word, kinds[kind].words);
    return atl_fail(err, ATL_E_INVALID, NULL, "'%s' is not %.*s", word, (int)expected->length,
                    expected->text);
}

static enum atl_code match_patterns(const struct sim *sim, const struct pattern *patterns,
                                    size_t pattern_count, struct match *line, struct atl_error *err)
{
    struct match best = *line;
    for (size_t i = 0; i < pattern_count; i++) {
        struct match match = *line;
        match.sim = sim;
        bool fits = match_words(&match, patterns[i].words);
        if (fits && patterns[i].options != NULL)
            fits = match_options(&match, patterns[i].options);
        if (fits && match.at == match.count)
            return ATL_OK;
        bool new_guest = match.expected.text != NULL && strncmp(match.expected.text, "add", 3) == 0;
        if (match.at > best.at && !new_guest) /* do not mistake a misspelt guest for a new one */
            best = match;
    }
    return report_mismatch(&best, err);
}

enum atl_code sim_check_line(const struct sim *sim, char **words, size_t count, struct atl_error *err)
{
    struct match line = {.words = words, .count = count};
    struct slot expect = {.text = "expect", .length = strlen("expect")};
    struct slot within = {.text = "within", .length = strlen("within")};
    if (!match_choice(&expect, words[0]))
        return match_patterns(sim, lines, ATL_COUNT(lines), &line, err);
    line.at = 1;
    if (count > 1 && match_choice(&within, words[1])) {
        if (count < 3 || !sim_is_number(words[2], 0, 1e9))
            return atl_fail(err, ATL_E_INVALID, NULL, "'%s' is not a number of seconds",
                            count < 3 ? "" : words[2]);
        line.at = 3;
    }
    if (line.at == count)
        return atl_fail(err, ATL_E_INVALID, NULL, "missing condition after '%s'", words[count - 1]);
    return match_patterns(sim, expectations, ATL_COUNT(expectations), &line, err);
}
