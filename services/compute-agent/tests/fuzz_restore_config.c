/*
 * Fuzzes the texts that a restore or a backup takes from a guest: the configuration of a container, that of a
 * VM, and the lines of .pxarexclude. The size of the input selects the parameters of the request.
 */
#include <string.h>

#include "atoll/backup/v1/image.msg.h"
#include "atoll/lxc/v1/lxc.msg.h"
#include "atoll/qemu/v1/qemu.msg.h"
#include "core/ct/backup.h"
#include "core/ct/volume.h"
#include "core/vm/backup.h"
#include "ct/lxc-files/files.h"
#include "pure/codec/guest_identity.h"

constexpr int TEXT_BYTES_MAX = 65536;
constexpr int PATTERN_BYTES_MAX = 64;
constexpr int VMID = 101;

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void restore_container(const char *text, size_t choice, struct atl_arena *arena)
{
    static const char *const overrides[] = {"", "hostname: new\nnet0: name=eth0,bridge=vmbr1\n",
                                            "rootfs: local:1\nmp0: local:1,mp=/srv\n"};
    static const uint8_t random[COMPUTE_CT_RANDOM] = {1};
    const char *given = overrides[choice % ATL_COUNT(overrides)];
    auto request = pb_lxc_create_request();
    const struct compute_ct_restore restore = {.text = text,
                                               .request = &request,
                                               .keeps_raw = (choice & 4) != 0,
                                               .random = random,
                                               .mac_prefix = "BC:24:11"};
    struct compute_ct_doc doc;
    const struct atl_line *raw = NULL;
    const char **dropped = NULL;
    enum atl_code code = compute_ct_doc_read(given, strlen(given), arena, &doc, NULL);
    atl_assert(code == ATL_OK);
    request.config = given[0] != '\0' ? doc.now->config : NULL;
    pb_lxc_create_request_set_unique(&request, (choice & 8) != 0);
    size_t remark_count = 0;
    (void)compute_ct_restore_remarks(&restore, arena, &remark_count);
    if (compute_ct_restore_doc(&restore, arena, &doc, &dropped, NULL) != ATL_OK)
        return;
    atl_assert(doc.now->config->n_unused == 0 &&
               compute_ct_volume_kind(doc.now->config->rootfs->volume) == COMPUTE_CT_VOLUME_NEW);
    atl_assert(restore.keeps_raw || compute_ct_doc_raw(&doc, &raw) == 0);
    (void)compute_ct_backup_config(&doc);
}

static void restore_vm(const char *text, size_t choice, struct atl_arena *arena)
{
    static const char *const devices[] = {"drive-scsi0", "drive-efidisk0", "drive-tpmstate0-backup"};
    auto contents = pb_backup_image_contents();
    const struct compute_restore_input input = {.contents = &contents,
                                                .vmid = VMID,
                                                .storage = (choice & 4) != 0 ? "other" : NULL,
                                                .unique = (choice & 8) != 0};
    struct compute_restore_plan plan;
    contents.config = atl_arena_strdup(arena, text);
    for (size_t i = 0; i <= choice % ATL_COUNT(devices); i++) {
        auto disk = pb_backup_image_disk_new(arena);
        disk->device = atl_arena_strdup(arena, devices[i]);
        disk->size_bytes = 1 << 20;
        pb_backup_image_contents_add_disk(&contents, arena, NULL, disk);
    }
    (void)compute_backup_mask_config(text, arena);
    const char *claimed = atl_guest_identity_carry(text, text, strlen(text), VMID, arena);
    const char *renewed = atl_guest_identity_write(claimed, ATL_GUEST_IDENTITY_NEW, VMID, arena);
    atl_assert(strcmp(renewed, atl_guest_identity_write(renewed, ATL_GUEST_IDENTITY_NEW, VMID, arena)) == 0);
    if (compute_restore_plan(&input, arena, &plan, NULL) == ATL_OK)
        atl_assert(plan.config->n_unused == 0);
}

static void match_patterns(const char *text, struct atl_arena *arena)
{
    const struct compute_ct_exclude *list = NULL;
    char *rest = atl_arena_strndup(arena, text, strnlen(text, PATTERN_BYTES_MAX));
    for (const char *line = strsep(&rest, "\n"); line != NULL; line = strsep(&rest, "\n"))
        list = compute_ct_exclude_add(list, "srv", line, arena);
    (void)compute_ct_is_excluded(list, "srv/a/b.tmp", false, NULL);
    (void)compute_ct_is_excluded(list, "srv/a", true, NULL);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    if (size > TEXT_BYTES_MAX)
        return 0;
    const char *text = atl_arena_strndup(&arena, (const char *)data, size);
    restore_container(text, size, &arena);
    restore_vm(text, size, &arena);
    match_patterns(text, &arena);
    return 0;
}
