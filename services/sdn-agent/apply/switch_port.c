/* Adds a guest's link to a bridge of Open vSwitch, or removes it. */
#include "apply/switch_port.h"

#include "apply/vsctl.h"
#include "atoll/network/v1/root.pb-c.h"
#include "core/ports/port.h"

constexpr int WORDS_MAX = 32;

static const char *format_trunks(const struct sdn_vlans *vlans, struct atl_arena *arena)
{
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    for (uint32_t id = 1; id <= SDN_VLAN_MAX; id++) {
        if (sdn_vlans_has(vlans, id))
            atl_buf_printf(&text, "%s%" PRIu32, text.length == 0 ? "trunks=" : ",", id);
    }
    return atl_arena_strdup(arena, text.data);
}

/* ovs-ctl can delete transient ports at boot. Debian does not ask for that, so the plans expect old ones. */
static void add_port_words(const Atoll__Network__V1__SwitchPort *port, const struct sdn_vlans *vlans,
                           struct atl_arena *arena, const char **word)
{
    *word++ = "--";
    *word++ = "add-port";
    *word++ = port->bridge;
    *word++ = port->name;
    *word++ = "other_config:transient=true";
    if (port->tag != 0 || port->trunks != NULL)
        *word++ = atl_arena_format(arena, "tag=%" PRIu32, port->tag);
    if (port->trunks != NULL) {
        *word++ = format_trunks(vlans, arena);
        *word++ = "vlan_mode=native-untagged";
    } else if (port->tag == 0 && port->untagged) {
        *word++ = "trunks=0";
    }
    if (port->mtu == 0)
        return;
    *word++ = "--";
    *word++ = "set";
    *word++ = "interface";
    *word++ = port->name;
    *word = atl_arena_format(arena, "mtu_request=%" PRIu32, port->mtu);
}

enum atl_code sdn_verb_switch_port(struct sdn_call *call, const ProtobufCMessage *input,
                                   struct atl_error *err)
{
    const Atoll__Network__V1__SwitchPort *port = (const void *)input;
    const char *words[WORDS_MAX] = {"--", "--if-exists", "del-port", port->name};
    struct sdn_vlans vlans = {0};
    struct atl_error cause = {0};
    if (port->trunks != NULL && !sdn_vlans_read(port->trunks, &vlans))
        return atl_fail(err, ATL_E_INVALID, "trunks", "trunks must be VLANs from 1 to 4094");
    if (port->bridge != NULL)
        add_port_words(port, &vlans, call->arena, words + 4);

    char *warnings = NULL;
    struct atl_tool tool = sdn_vsctl(words, 5, call->arena);
    tool.ret_warnings = &warnings;
    if (atl_tool_run(&tool, call->arena, NULL, &cause) != ATL_OK)
        return atl_fail(err, ATL_E_STATE, NULL, "Open vSwitch did not take the change: %s", cause.text);
    if (port->bridge != NULL && warnings[0] != '\0') /* it succeeds even if the switch rejects the link */
        return atl_fail(err, ATL_E_STATE, NULL, "Open vSwitch cannot use the port: %s", warnings);
    return ATL_OK;
}
