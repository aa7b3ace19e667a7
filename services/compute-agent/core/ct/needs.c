/* The privileges that the settings of a container need; see core/guest/needs.h. */
#include "core/guest/needs.h"

#include <string.h>

#include "atoll/lxc/v1/lxc.pb-c.h"
#include "core/ct/volume.h"
#include "pure/base/text.h"

void compute_ct_volume_needs(struct compute_needs *needs, const char *field, const char *volume)
{
    static const char *const allocate[] = {"Datastore.AllocateSpace", NULL};
    const uint32_t vmid = needs->difference->vmid;
    const enum compute_ct_volume_kind kind =
        volume != NULL ? compute_ct_volume_kind(volume) : COMPUTE_CT_VOLUME_BAD;
    if (kind == COMPUTE_CT_VOLUME_BAD) /* the validation refuses it */
        return;
    if (kind == COMPUTE_CT_HOST_PATH) {
        compute_needs_host(needs, field, "a bind or device mount point");
        return;
    }
    const bool exists = kind == COMPUTE_CT_VOLUME_EXISTING;
    if (exists && !compute_ct_volume_owned(volume, vmid))
        compute_needs_host(needs, field,
                           atl_arena_format(needs->arena, "volume '%s', which does not belong to CT %" PRIu32,
                                            volume, vmid));
    else if (exists && needs->difference->owns_volumes)
        return;
    compute_needs_storage(needs, field, volume, allocate);
}

static void add_mount(struct compute_needs *needs, const char *name, const char *volume, const char *idmap)
{
    if (idmap != NULL)
        compute_needs_host(needs, name, "an id map");
    compute_ct_volume_needs(needs, name, volume);
}

static void add_mounts(struct compute_needs *needs, const Atoll__Lxc__V1__Config *config)
{
    if (config->rootfs != NULL && compute_needs_differs(needs, "rootfs"))
        add_mount(needs, "rootfs", config->rootfs->volume, config->rootfs->idmap);
    for (size_t i = 0; i < config->n_mp; i++) {
        const Atoll__Lxc__V1__Mp *mp = config->mp[i]->value;
        const char *name = compute_needs_slot(needs, "mp", config->mp[i]->index);
        if (name != NULL && mp != NULL)
            add_mount(needs, name, mp->volume, mp->idmap);
    }
}

static void add_features(struct compute_needs *needs, const Atoll__Lxc__V1__Config *config)
{
    const Atoll__Lxc__V1__Features *features = config->features;
    if (features == NULL || !compute_needs_differs(needs, "features"))
        return;
    if (features->force_rw_sys || features->fuse || features->keyctl || features->mknod ||
        features->mount != NULL)
        compute_needs_host(needs, "features", "features except nesting");
    else if (features->nesting && !config->unprivileged)
        compute_needs_host(needs, "features", "nesting in a privileged container");
}

static const char *raw_text(const struct atl_section *section, struct atl_arena *arena)
{
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    for (size_t i = 0; section != NULL && i < section->unknown_count; i++)
        if (atl_text_begins(section->unknown[i].key, "lxc."))
            atl_buf_printf(&text, "%s: %s\n", section->unknown[i].key, section->unknown[i].value);
    return text.length > 0 ? atl_arena_strdup(arena, text.data) : "";
}

void compute_ct_needs(struct compute_needs *needs)
{
    const struct compute_difference *difference = needs->difference;
    const Atoll__Lxc__V1__Config *before = (const void *)difference->before;
    const Atoll__Lxc__V1__Config *config = (const void *)difference->after;
    /* The programs of a privileged container run as the host's root. */
    if (!config->unprivileged && (difference->brings_files || before == NULL || before->unprivileged))
        compute_needs_host(needs, "unprivileged", "a privileged container");
    add_features(needs, config);
    /* An administrator may use these two to confine the guest, so their removal needs the privilege too. */
    if (compute_needs_differs(needs, "hookscript"))
        compute_needs_host(needs, "hookscript", "a hook script");
    /* The node pulls the image by itself, without the privileges of a user. */
    if (config->update_schedule != NULL &&
        (compute_needs_differs(needs, "update-schedule") || compute_needs_differs(needs, "oci")))
        compute_needs_host(needs, "update-schedule", "a schedule for updates");
    if (strcmp(raw_text(difference->raw_before, needs->arena),
               raw_text(difference->raw_after, needs->arena)) != 0)
        compute_needs_host(needs, NULL, "lxc.* settings");
    for (size_t i = 0; i < config->n_dev; i++) {
        const char *name = compute_needs_slot(needs, "dev", config->dev[i]->index);
        if (name != NULL)
            compute_needs_host(needs, name, "a device of the host");
    }
    add_mounts(needs, config);
    for (size_t i = 0; i < config->n_net; i++) {
        const Atoll__Lxc__V1__Net *net = config->net[i]->value;
        const char *name = compute_needs_slot(needs, "net", config->net[i]->index);
        if (name != NULL && net != NULL && net->bridge != NULL)
            compute_needs_bridge(needs, name, net->bridge, net->has_tag ? net->tag : 0, net->trunks);
    }
}
