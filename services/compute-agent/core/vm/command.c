/* Completes the QEMU command that libvirt shows; see command.h. */
#include "core/vm/command.h"

#include "pure/codec/json_write.h"

constexpr int NETS_MAX = 32;

/* libvirt numbers the interfaces by their position. The bus and the address end each device. */
static const char *complete_net(const struct compute_guest *guest, const struct atl_xml *domain,
                                const char *command, uint32_t index, uint32_t position)
{
    struct atl_arena *arena = guest->arena;
    const char *name = atl_arena_format(arena, "net%" PRIu32, index);
    const char *id = atl_arena_format(arena, "\"id\":\"net%" PRIu32 "\",", position);
    const char *begin = strstr(command, id);
    const char *end = begin != NULL ? strchr(begin, '}') : NULL;
    const char *address = begin != NULL ? strstr(begin, "\"bus\":") : NULL;
    if (end == NULL || address == NULL || address > end)
        return command;

    ATL_BUF_AT_EXIT struct atl_buf out = {0};
    const uint64_t mtu = compute_net_guest_mtu(compute_domain_device(domain, name));
    const uint32_t boot = compute_domain_boot(domain, name);
    const char *middle = begin + strlen(id);
    atl_buf_add(&out, command, (size_t)(begin - command));
    atl_json_add(&out, "'id':'ua-%s',", name);
    atl_buf_add(&out, middle, (size_t)(address - middle));
    if (mtu > 0)
        atl_buf_printf(&out, "\"host_mtu\":%" PRIu64 ",", mtu);
    if (boot > 0)
        atl_buf_printf(&out, "\"bootindex\":%" PRIu32 ",", boot);
    if (compute_has_fixed_pci(guest->config))
        atl_buf_printf(&out, "%s%s",
                       compute_pci_address_to_json(guest->config, COMPUTE_PCI_NET, index, arena), end);
    else
        atl_buf_text(&out, address);
    return atl_arena_strdup(arena, out.data);
}

const char *compute_command_complete_nets(const struct compute_guest *guest, const struct atl_xml *domain,
                                          const char *command)
{
    uint32_t position = 0;
    for (uint32_t index = 0; index < NETS_MAX; index++)
        if (compute_domain_has(domain, atl_arena_format(guest->arena, "net%" PRIu32, index)))
            command = complete_net(guest, domain, command, index, position++);
    return command;
}
