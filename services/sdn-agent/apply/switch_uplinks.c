/* The verb switch_uplinks; see routing.h. */
#include <string.h>

#include "apply/routing.h"
#include "apply/vsctl.h"
#include "atoll/sdn/v1/root.pb-c.h"
#include "pure/base/text.h"
#include "pure/formats/lines.h"

#define OUR_MARK "external_ids:atoll=zone"
constexpr int WORDS_PER_PORT = 24;

static enum atl_code run_vsctl(struct sdn_call *call, const char *const *words, char **ret_output,
                               struct atl_error *err)
{
    const struct atl_tool tool = sdn_vsctl(words, 30, call->arena);
    struct atl_error cause = {0};
    return atl_tool_run(&tool, call->arena, ret_output, &cause) == ATL_OK
               ? ATL_OK
               : atl_fail(err, cause.code == ATL_E_ABSENT ? ATL_E_ABSENT : ATL_E_STATE, NULL,
                          "Open vSwitch did not take the uplinks: %s", cause.text);
}

/* A port stays if it has all its settings. They are part of its mark, so one listing shows that. */
static const char *mark_of(const Atoll__Sdn__V1__SwitchUplink *port, struct atl_arena *arena)
{
    return atl_arena_format(arena, "%s/%s/%" PRIu32 "/%s", port->name, port->bridge, port->tag,
                            port->outer_protocol ?: "access");
}

static const char **add_words(const char **word, const char *const *words)
{
    while (*words != NULL)
        *word++ = *words++;
    return word;
}

static const char **add_port(const char **word, const Atoll__Sdn__V1__SwitchUplink *port,
                             struct atl_arena *arena)
{
    word = add_words(word,
                     (const char *const[]){
                         "--", "add-port", port->bridge, port->name, OUR_MARK, "other_config:transient=true",
                         atl_arena_format(arena, "external_ids:atoll-uplink=%s", mark_of(port, arena)),
                         atl_arena_format(arena, "tag=%" PRIu32, port->tag), NULL});
    if (port->outer_protocol == NULL)
        return word;
    return add_words(word, (const char *const[]){
                               "vlan_mode=dot1q-tunnel",
                               atl_arena_format(arena, "other_config:qinq-ethtype=%s", port->outer_protocol),
                               "--", "set", "open_vswitch", ".", "other_config:vlan-limit=2", NULL});
}

enum atl_code sdn_verb_switch_uplinks(struct sdn_call *call, const ProtobufCMessage *input,
                                      struct atl_error *err)
{
    static const char key[] = "atoll-uplink=";
    const Atoll__Sdn__V1__SwitchUplinks *wanted = (const void *)input;
    char *listing = NULL;
    const enum atl_code code = run_vsctl(
        call, ATL_ARGS("--bare", "--columns=external_ids", "find", "port", OUR_MARK), &listing, err);
    if (code != ATL_OK)
        return wanted->n_port == 0 ? ATL_OK : code; /* most nodes have no Open vSwitch */
    const char **argv =
        atl_arena_array(call->arena, const char *, WORDS_PER_PORT *(wanted->n_port + 1) + strlen(listing));
    const char **word = argv;
    bool *exists = atl_arena_array(call->arena, bool, wanted->n_port + 1);
    const char **marks = atl_arena_array(call->arena, const char *, wanted->n_port + 1);
    for (size_t i = 0; i < wanted->n_port; i++)
        marks[i] = mark_of(wanted->port[i], call->arena);
    char *at = listing;
    for (const char *item; (item = atl_text_item(&at, "\n")) != NULL;) {
        if (!atl_text_begins(item, key))
            continue;
        const char *mark = item + strlen(key);
        size_t i = 0;
        while (i < wanted->n_port && strcmp(marks[i], mark) != 0)
            i++;
        exists[i] = true;
        if (i == wanted->n_port)
            word = add_words(
                word, (const char *const[]){"--", "del-port",
                                            atl_arena_strndup(call->arena, mark, strcspn(mark, "/")), NULL});
    }
    for (size_t i = 0; i < wanted->n_port; i++)
        word = exists[i] ? word : add_port(word, wanted->port[i], call->arena);
    return word == argv ? ATL_OK : run_vsctl(call, argv, NULL, err);
}
