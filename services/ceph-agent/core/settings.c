/* Shows the flags of the OSDs, and the settings in Ceph's database. */
#include <string.h>

#include "atoll/ceph/v1/cluster.atl.h"
#include "core/views.h"
#include "pure/codec/codec.h"
#include "pure/formats/lines.h"

/* The parameters of this message name and describe the flags. */
static const struct atl_message *const flags = &atl_msg_ceph_v1_SetFlagsRequest;

static bool is_set(const struct ceph_state *state, const char *flag)
{
    const char *set = atl_json_text(state->reports[CEPH_OSD_MAP], "flags");
    return ceph_has_word(set, strcmp(flag, "pause") == 0 ? "pausewr" : flag);
}

void *ceph_view_flags(const struct ceph_state *state, const void *, struct atl_error *)
{
    auto list = pb_ceph_flags_new(state->arena);
    for (size_t i = 0; i < flags->count; i++) {
        auto row = pb_ceph_flag_new(state->arena);
        pb_ceph_flag_set_name(row, flags->fields[i].name);
        pb_ceph_flag_set_description(row, flags->fields[i].summary);
        pb_ceph_flag_set_value(row, is_set(state, row->name));
        pb_ceph_flags_add_entry(list, state->arena, NULL, row);
    }
    return list;
}

void *ceph_view_flag(const struct ceph_state *state, const void *input, struct atl_error *)
{
    auto answer = pb_ceph_flag_value_new(state->arena);
    pb_ceph_flag_value_set_value(answer, is_set(state, ((const Atoll__Ceph__V1__FlagRequest *)input)->flag));
    return answer;
}

void ceph_plan_flags(const Atoll__Ceph__V1__SetFlagsRequest *request, struct ceph_script *script)
{
    for (size_t i = 0; i < flags->count; i++) {
        const char *value = atl_message_text(flags, &request->base, flags->fields[i].name, script->arena);
        if (value != NULL)
            CEPH_ADD(script, strcmp(value, "1") == 0 ? "osd set" : "osd unset",
                     {"key", .text = flags->fields[i].name});
    }
}

/* --- settings --- */

static const char *show_value(const struct ceph_state *state, const char *name, const char *value)
{
    return !state->shows_secrets && ceph_is_secret(name, value, state->arena) ? CEPH_MASK : value;
}

void *ceph_view_settings(const struct ceph_state *state, const void *, struct atl_error *)
{
    auto list = pb_ceph_settings_new(state->arena);
    for (size_t i = 0, capacity = 0; i < atl_json_length(state->reports[CEPH_CONFIG]); i++) {
        json_object *item = atl_json_at(state->reports[CEPH_CONFIG], i);
        auto row = pb_ceph_setting_new(state->arena);
        row->section = ceph_copy(state, item, "section");
        row->name = ceph_copy(state, item, "name");
        pb_ceph_setting_copy_value(row, state->arena,
                                   show_value(state, row->name, atl_json_text(item, "value")));
        row->level = ceph_copy(state, item, "level");
        row->mask = ceph_copy(state, item, "mask");
        pb_ceph_setting_set_can_update_at_runtime(row, atl_json_number(item, "can_update_at_runtime") != 0);
        pb_ceph_settings_add_entry(list, state->arena, &capacity, row);
    }
    return list;
}

static char *replace(char *text, char from, char to)
{
    for (char *at = text; (at = strchr(at, from)) != NULL; at++)
        *at = to;
    return text;
}

static const char *find_stored(const struct ceph_state *state, const char *section, const char *name)
{
    for (size_t i = 0; i < atl_json_length(state->reports[CEPH_CONFIG]); i++) {
        json_object *item = atl_json_at(state->reports[CEPH_CONFIG], i);
        if (strcmp(atl_json_text(item, "section"), section) == 0 &&
            strcmp(atl_json_text(item, "name"), name) == 0 && atl_json_text(item, "mask")[0] == '\0')
            return atl_json_text(item, "value");
    }
    return NULL;
}

void *ceph_view_values(const struct ceph_state *state, const void *input, struct atl_error *)
{
    json_object *answer = json_object_new_object();
    char *rest = atl_arena_strdup(state->arena, ((const Atoll__Ceph__V1__ValuesRequest *)input)->config_keys);
    for (char *name = NULL; (name = atl_text_item(&rest, ",;")) != NULL;) {
        const char *section = strsep(&name, ":");
        if (name == NULL)
            continue;
        const char *value = ceph_conf_get(state->conf, section, name, state->arena);
        if (value == NULL)
            value = find_stored(state, section, replace(name, '-', '_'));
        if (value == NULL)
            continue;
        value = show_value(state, name, value);
        if (atl_json_get(answer, section) == NULL)
            (void)json_object_object_add(answer, section, json_object_new_object());
        (void)json_object_object_add(atl_json_get(answer, section), replace(name, '_', '-'),
                                     json_object_new_string(value));
    }
    return ceph_answer_json(state, answer);
}

void *ceph_view_file(const struct ceph_state *state, const void *, struct atl_error *)
{
    auto answer = pb_ceph_text_new(state->arena);
    pb_ceph_text_set_text(answer,
                          state->shows_secrets ? state->conf : ceph_conf_mask(state->conf, state->arena));
    return answer;
}

uint64_t ceph_osd_size(const struct ceph_state *state, const char *name)
{
    const char *const texts[] = {find_stored(state, "osd", name), find_stored(state, "global", name),
                                 ceph_conf_get(state->conf, "osd", name, state->arena),
                                 ceph_conf_get(state->conf, "global", name, state->arena)};
    uint64_t bytes = 0;
    for (size_t i = 0; i < ATL_COUNT(texts); i++)
        if (texts[i] != NULL && atl_text_size(texts[i], 1, &bytes))
            return bytes;
    return 0;
}
