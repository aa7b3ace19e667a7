/* What is known about the Ceph cluster: its reports, ceph.conf and the records of the nodes. */
#include "core/state.h"

#include <string.h>

#include "pure/base/text.h"

static const char *const prefixes[CEPH_TOPICS] = {[CEPH_STATUS] = "status",
                                                  [CEPH_HEALTH] = "health",
                                                  [CEPH_MON_MAP] = "mon dump",
                                                  [CEPH_MGR_MAP] = "mgr dump",
                                                  [CEPH_FS_MAP] = "fs dump",
                                                  [CEPH_OSD_MAP] = "osd dump",
                                                  [CEPH_OSD_TREE] = "osd tree",
                                                  [CEPH_POOL_USAGE] = "df",
                                                  [CEPH_RULES] = "osd crush rule dump",
                                                  [CEPH_CONFIG] = "config dump",
                                                  [CEPH_MON_METADATA] = "mon metadata",
                                                  [CEPH_MGR_METADATA] = "mgr metadata",
                                                  [CEPH_MDS_METADATA] = "mds metadata",
                                                  [CEPH_OSD_METADATA] = "osd metadata",
                                                  [CEPH_OSD_USAGE] = "osd df",
                                                  [CEPH_OSD_LATENCY] = "osd perf",
                                                  [CEPH_AUTOSCALER] = "osd pool autoscale-status"};

void ceph_state_done(struct ceph_state *state)
{
    for (size_t i = 0; i < CEPH_TOPICS; i++)
        atl_json_free(&state->reports[i]);
}

void ceph_state_ask(unsigned int topics, struct ceph_script *script)
{
    for (unsigned int i = 0; i < CEPH_TOPICS; i++)
        if ((topics & 1U << i) != 0)
            CEPH_ADD(script, prefixes[i], {"format", .text = "json"},
                     {"detail", .text = i == CEPH_HEALTH ? "detail" : NULL});
}

/* `at` is inside a JSON array. Returns its closing bracket, or the end of the text. */
static char *find_array_end(char *at)
{
    size_t depth = 1;
    for (bool is_in_string = false; *at != '\0'; at++) {
        if (*at == '"')
            is_in_string = !is_in_string;
        else if (is_in_string)
            at += *at == '\\' && at[1] != '\0';
        else if (*at == '[')
            depth++;
        else if (*at == ']' && --depth == 0)
            break;
    }
    return at;
}

/* No view shows the modules of the managers, and parsing them would take longer than all other reports. */
static void blank_module_lists(char *text)
{
    static const char key[] = "\"available_modules\":[";
    for (char *at = text; (at = strstr(at, key)) != NULL;) {
        char *first = at + strlen(key);
        at = find_array_end(first);
        memset(first, ' ', (size_t)(at - first));
    }
}

/* Parses a report. Ceph prints a division by zero as nan or inf, which is not JSON, so these become 0. */
static json_object *parse(char *text)
{
    static const char *const words[] = {"\":-nan", "\":nan", "\":-inf", "\":inf"};
    for (size_t i = 0; i < ATL_COUNT(words); i++)
        for (char *at = text; (at = strstr(at, words[i])) != NULL; at++) {
            memset(at + 2, ' ', strlen(words[i]) - 2);
            at[2] = '0';
        }
    blank_module_lists(text);
    return json_tokener_parse(text);
}

enum atl_code ceph_state_read(struct ceph_state *state, unsigned int topics,
                              const Atoll__Ceph__V1__Report *report, struct atl_error *err)
{
    size_t next = 0;
    for (unsigned int i = 0; i < CEPH_TOPICS; i++) {
        if ((topics & 1U << i) == 0)
            continue;
        const Atoll__Ceph__V1__Answer *answer = next < report->n_answers ? report->answers[next++] : NULL;
        atl_json_free(&state->reports[i]);
        if (answer != NULL && answer->result == 0 && answer->output != NULL)
            state->reports[i] = parse(answer->output);
        if (state->reports[i] == NULL && i < CEPH_OSD_USAGE)
            return atl_fail(err, ATL_E_IO, NULL, "Ceph has not answered '%s': %s", prefixes[i],
                            answer != NULL && answer->message != NULL ? answer->message
                                                                      : "its report is damaged");
    }
    return ATL_OK;
}

json_object *ceph_state_get(const struct ceph_state *state, enum ceph_topic topic, const char *key)
{
    return atl_json_get(state->reports[topic], key);
}

json_object *ceph_find_osd(const struct ceph_state *state, const char *id)
{
    return atl_json_find(ceph_state_get(state, CEPH_OSD_MAP, "osds"), "osd", id);
}

json_object *ceph_find_pool(const struct ceph_state *state, const char *name)
{
    return atl_json_find(ceph_state_get(state, CEPH_OSD_MAP, "pools"), "pool_name", name);
}

const Atoll__Ceph__V1__Host *ceph_host_of(const struct ceph_state *state, const char *daemon)
{
    for (size_t i = 0; i < state->host_count; i++)
        if (ceph_has_text(state->hosts[i]->daemons, state->hosts[i]->n_daemons, daemon))
            return state->hosts[i];
    return NULL;
}

uint32_t ceph_count_pgs(const struct ceph_state *state, const char *words)
{
    json_object *states = atl_json_get(ceph_state_get(state, CEPH_STATUS, "pgmap"), "pgs_by_state");
    uint64_t count = 0;
    for (size_t i = 0; i < atl_json_length(states); i++) {
        const char *pg_state = atl_json_text(atl_json_at(states, i), "state_name");
        bool matches = false;
        for (const char *word = words; *word != '\0'; word += strspn(word, ",")) {
            const size_t length = strcspn(word, ",");
            matches = matches || memmem(pg_state, strlen(pg_state), word, length) != NULL;
            word += length;
        }
        count += matches ? (uint32_t)atl_json_number(atl_json_at(states, i), "count") : 0;
    }
    return (uint32_t)count;
}

bool ceph_has_word(const char *list, const char *word)
{
    for (size_t length = 0; *list != '\0'; list += length + (list[length] == ',')) {
        length = strcspn(list, ",");
        if (length == strlen(word) && memcmp(list, word, length) == 0)
            return true;
    }
    return false;
}

bool ceph_has_text(char *const *texts, size_t count, const char *text)
{
    return ATL_TEXTS_HAVE(texts, count, text);
}

char *ceph_copy(const struct ceph_state *state, json_object *object, const char *key)
{
    return atl_arena_strdup(state->arena, atl_json_text(object, key));
}

char *ceph_json(const struct ceph_state *state, json_object *object)
{
    if (object == NULL)
        return NULL;
    return atl_arena_strdup(state->arena,
                            json_object_to_json_string_ext(object, JSON_C_TO_STRING_NOSLASHESCAPE));
}
