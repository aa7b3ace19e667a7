/* Saved memory and disk mirrors, through libvirt. */
#include <openssl/evp.h>
#include <string.h>

#include "drivers/libvirt_api.h"
#include "drivers/libvirt_volumes.h"

#include <stdlib.h>

#include "core/vm/disk_source.h"
#include "core/vm/xml.h"
#include "io/log.h"
#include "io/wait.h"
#include "io/xml_read.h"

static void free_domain(virDomainPtr *domain)
{
    if (*domain != NULL)
        (void)virDomainFree(*domain);
}

static enum atl_code libvirt_qmp_with_fd(void *self, uint32_t vmid, const char *command, int fd,
                                         struct atl_error *err)
{
    ATL_CLEANUP(free_domain) virDomainPtr domain = NULL;
    ATL_FREE_AT_EXIT char *answer = NULL;
    ATL_TRY(compute_libvirt_find(self, vmid, &domain, err));
    if (virDomainQemuMonitorCommandWithFiles(domain, command, 1, &fd, NULL, NULL, &answer, 0) < 0)
        return compute_libvirt_fail(err, "cannot pass a descriptor to QEMU");
    if (strstr(answer, "\"return\"") == NULL)
        return atl_fail(err, ATL_E_IO, NULL, "QEMU rejected the descriptor: %s", answer);
    return ATL_OK;
}

static enum atl_code libvirt_restore(void *self, const char *path, const char *xml, struct atl_error *err)
{
    if (virDomainRestoreFlags(compute_libvirt_connection(self), path, xml, VIR_DOMAIN_SAVE_PAUSED) < 0)
        return compute_libvirt_fail_start(self, xml, err, "cannot restore the memory");
    return ATL_OK;
}

static enum atl_code libvirt_mirror(void *self, uint32_t vmid, const struct compute_mirror *mirror,
                                    struct atl_error *err)
{
    ATL_CLEANUP(free_domain) virDomainPtr domain = NULL;
    COMPUTE_XML_AT_EXIT struct compute_xml xml = {0};
    virTypedParameter limit = {.field = VIR_DOMAIN_BLOCK_COPY_BANDWIDTH,
                               .type = VIR_TYPED_PARAM_ULLONG,
                               .value.ul = mirror->limit_bytes_s};
    ATL_TRY(compute_libvirt_find(self, vmid, &domain, err));
    compute_xml_begin(&xml, "disk");
    compute_xml_attr(&xml, "type", compute_disk_source_type(mirror->volume));
    compute_xml_empty(&xml, "driver", "type", mirror->volume->format, NULL);
    compute_disk_source_write(mirror->volume, mirror->volume->shared, &xml);
    compute_xml_end(&xml);
    const unsigned int flags =
        VIR_DOMAIN_BLOCK_COPY_REUSE_EXT | (mirror->is_shallow ? VIR_DOMAIN_BLOCK_COPY_SHALLOW : 0);
    if (virDomainBlockCopy(domain, mirror->target, xml.out.data, &limit, 1, flags) < 0)
        return compute_libvirt_fail(err, "cannot start the mirror");
    return ATL_OK;
}

static enum atl_code libvirt_limit_mirror(void *self, uint32_t vmid, const char *target,
                                          uint64_t limit_bytes_s, struct atl_error *err)
{
    ATL_CLEANUP(free_domain) virDomainPtr domain = NULL;
    ATL_TRY(compute_libvirt_find(self, vmid, &domain, err));
    if (virDomainBlockJobSetSpeed(domain, target, limit_bytes_s, VIR_DOMAIN_BLOCK_JOB_SPEED_BANDWIDTH_BYTES) <
        0)
        return compute_libvirt_fail(err, "cannot set the speed of the mirror");
    return ATL_OK;
}

/* libvirt has no call for this. Unlike blockdev-reopen, the command of qemu-io keeps the other options. */
static enum atl_code libvirt_tune_node(void *self, uint32_t vmid, const char *node, bool discards,
                                       const char *zeroes, struct atl_error *err)
{
    ATL_CLEANUP(free_domain) virDomainPtr domain = NULL;
    ATL_FREE_AT_EXIT char *answer = NULL;
    ATL_FREE_AT_EXIT char *command = atl_format("qemu-io %s \"reopen -o discard=%s,detect-zeroes=%s\"", node,
                                                discards ? "unmap" : "ignore", zeroes);
    ATL_TRY(compute_libvirt_find(self, vmid, &domain, err));
    if (virDomainQemuMonitorCommand(domain, command, &answer, VIR_DOMAIN_QEMU_MONITOR_COMMAND_HMP) < 0)
        return compute_libvirt_fail(err, "cannot reopen the new volume");
    return answer[0] == '\0' ? ATL_OK
                             : atl_fail(err, ATL_E_IO, NULL, "QEMU cannot reopen the new volume: %s", answer);
}

static enum atl_code libvirt_tune_mirror(void *self, uint32_t vmid, const char *target, bool discards,
                                         const char *zeroes, struct atl_error *err)
{
    /* The highest node that exists has the options. libvirt 10 omits the format node of a raw image. */
    static const char *const nodes[] = {"format", "slice-sto", "storage"};
    ATL_CLEANUP(free_domain) virDomainPtr domain = NULL;
    ATL_TRY(compute_libvirt_find(self, vmid, &domain, err));
    ATL_FREE_AT_EXIT char *xml = virDomainGetXMLDesc(domain, 0);
    if (xml == NULL)
        return compute_libvirt_fail(err, "cannot read the domain");
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const unsigned long index = compute_domain_mirror_index(atl_xml_of(xml, &arena), target);
    for (size_t i = 0; index != 0 && i < ATL_COUNT(nodes); i++) {
        ATL_FREE_AT_EXIT char *node = atl_format("libvirt-%lu-%s", index, nodes[i]);
        if (libvirt_tune_node(self, vmid, node, discards, zeroes, NULL) == ATL_OK)
            return ATL_OK;
    }
    return atl_fail(err, ATL_E_IO, NULL, "QEMU cannot reopen the new volume");
}

static bool is_active(virDomainPtr domain)
{
    int state = VIR_DOMAIN_NOSTATE;
    return virDomainGetState(domain, &state, NULL, 0) == 0 && state != VIR_DOMAIN_SHUTOFF;
}

/* When QEMU ends, libvirt first reports a broken monitor, and a little later the stopped domain. */
static enum atl_code fail_progress(virDomainPtr domain, struct atl_error *err)
{
    const enum atl_code code = compute_libvirt_fail(err, "cannot read the state of the mirror");
    for (struct atl_wait wait = atl_wait_begin(3 * ATL_SECOND, 100 * ATL_MS); is_active(domain);)
        if (!atl_wait_pause(&wait))
            return code;
    return atl_fail(err, code, NULL, "the copy has ended, because the VM is not running");
}

/* libvirt keeps `cur` below `end` until the mirror is ready. */
static enum atl_code libvirt_mirror_progress(void *self, uint32_t vmid, const char *target, double *ret_done,
                                             struct atl_error *err)
{
    ATL_CLEANUP(free_domain) virDomainPtr domain = NULL;
    virDomainBlockJobInfo info = {0};
    ATL_TRY(compute_libvirt_find(self, vmid, &domain, err));
    int result = virDomainGetBlockJobInfo(domain, target, &info, 0);
    if (result < 0)
        return fail_progress(domain, err);
    if (result == 0)
        return atl_fail(err, ATL_E_ABSENT, NULL, "the mirror has failed; check the free space of the target");
    *ret_done = info.end > 0 ? (double)info.cur / (double)info.end : 0;
    return ATL_OK;
}

static enum atl_code libvirt_end_mirror(void *self, uint32_t vmid, const char *target, bool pivot,
                                        struct atl_error *err)
{
    ATL_CLEANUP(free_domain) virDomainPtr domain = NULL;
    ATL_TRY(compute_libvirt_find(self, vmid, &domain, err));
    ATL_FREE_AT_EXIT char *before = compute_libvirt_note_images(domain);
    struct atl_error cause = {0};
    if (virDomainBlockJobAbort(domain, target, pivot ? VIR_DOMAIN_BLOCK_JOB_ABORT_PIVOT : 0) < 0)
        return compute_libvirt_fail(err, "cannot end the mirror");
    if (before != NULL && compute_libvirt_revoke_images(domain, vmid, before, &cause) != ATL_OK)
        atl_log(ATL_WARNING, "profile-not-updated", "VM %" PRIu32 " keeps its access to an image: %s", vmid,
                cause.text);
    return ATL_OK;
}

static enum atl_code libvirt_pull(void *self, uint32_t vmid, const char *target, uint64_t limit_bytes_s,
                                  struct atl_error *err)
{
    ATL_CLEANUP(free_domain) virDomainPtr domain = NULL;
    ATL_TRY(compute_libvirt_find(self, vmid, &domain, err));
    if (virDomainBlockPull(domain, target, limit_bytes_s, VIR_DOMAIN_BLOCK_PULL_BANDWIDTH_BYTES) < 0)
        return compute_libvirt_fail(err, "cannot start to copy the disk");
    return ATL_OK;
}

static enum atl_code libvirt_live_domain(void *self, uint32_t vmid, char **ret_xml, struct atl_error *err)
{
    ATL_CLEANUP(free_domain) virDomainPtr domain = NULL;
    ATL_TRY(compute_libvirt_find(self, vmid, &domain, err));
    *ret_xml = virDomainGetXMLDesc(domain, 0);
    return *ret_xml != NULL ? ATL_OK : compute_libvirt_fail(err, "cannot read the domain");
}

static enum atl_code libvirt_add_layer(void *self, uint32_t vmid, const char *xml, struct atl_error *err)
{
    ATL_CLEANUP(free_domain) virDomainPtr domain = NULL;
    ATL_TRY(compute_libvirt_find(self, vmid, &domain, err));
    virDomainSnapshotPtr snapshot = virDomainSnapshotCreateXML(
        domain, xml,
        VIR_DOMAIN_SNAPSHOT_CREATE_DISK_ONLY | VIR_DOMAIN_SNAPSHOT_CREATE_NO_METADATA |
            VIR_DOMAIN_SNAPSHOT_CREATE_REUSE_EXT | VIR_DOMAIN_SNAPSHOT_CREATE_ATOMIC);
    if (snapshot == NULL)
        return compute_libvirt_fail(err, "cannot switch to the new layer");
    (void)virDomainSnapshotFree(snapshot);
    return ATL_OK;
}

static enum atl_code libvirt_merge_layer(void *self, uint32_t vmid, const char *target, const char *path,
                                         const char *const *layers, struct atl_error *err)
{
    ATL_CLEANUP(free_domain) virDomainPtr domain = NULL;
    const unsigned int flags =
        VIR_DOMAIN_BLOCK_COMMIT_SHALLOW |
        (path != NULL ? VIR_DOMAIN_BLOCK_COMMIT_RELATIVE : VIR_DOMAIN_BLOCK_COMMIT_ACTIVE);
    ATL_TRY(compute_libvirt_find(self, vmid, &domain, err));
    ATL_TRY(compute_libvirt_allow_merge(domain, layers, err));
    if (virDomainBlockCommit(domain, target, NULL, path, 0, flags) < 0)
        return compute_libvirt_fail(err, "cannot start the merge");
    return ATL_OK;
}

/* Another task may define the secret at the same time. */
static virSecretPtr find_secret(virConnectPtr connection, const char *usage)
{
    COMPUTE_XML_AT_EXIT struct compute_xml xml = {0};
    compute_xml_begin(&xml, "secret");
    compute_xml_attr(&xml, "ephemeral", "yes");
    compute_xml_attr(&xml, "private", "yes");
    compute_xml_begin(&xml, "usage");
    compute_xml_attr(&xml, "type", "ceph");
    compute_xml_element(&xml, "name", usage);
    compute_xml_end(&xml);
    compute_xml_end(&xml);
    virSecretPtr secret = virSecretLookupByUsage(connection, VIR_SECRET_USAGE_TYPE_CEPH, usage);
    if (secret == NULL)
        secret = virSecretDefineXML(connection, xml.out.data, 0);
    return secret ?: virSecretLookupByUsage(connection, VIR_SECRET_USAGE_TYPE_CEPH, usage);
}

static enum atl_code libvirt_set_secret(void *self, const struct compute_volume *volume,
                                        struct atl_error *err)
{
    constexpr int KEY_MAX_BYTES = 256;
    const char *text = volume->network->key ?: "";
    const size_t length = strlen(text);
    unsigned char key[KEY_MAX_BYTES];
    const int decoded = length > 0 && length <= sizeof key
                            ? EVP_DecodeBlock(key, (const unsigned char *)text, (int)length)
                            : -1;
    if (decoded <= 0)
        return atl_fail(err, ATL_E_INVALID, NULL, "%s: the storage's key is not valid base64", volume->name);
    const size_t padding = length - strcspn(text, "=");
    virSecretPtr secret = find_secret(compute_libvirt_connection(self), volume->secret_usage);
    const bool is_set =
        secret != NULL && padding <= 2 && virSecretSetValue(secret, key, (size_t)decoded - padding, 0) == 0;
    const enum atl_code code =
        is_set ? ATL_OK : compute_libvirt_fail(err, "cannot give libvirt the storage's key");
    explicit_bzero(key, sizeof key);
    if (secret != NULL)
        (void)virSecretFree(secret);
    return code;
}

const struct compute_volume_driver compute_libvirt_volumes = {
    .restore = libvirt_restore,
    .mirror = libvirt_mirror,
    .mirror_progress = libvirt_mirror_progress,
    .limit_mirror = libvirt_limit_mirror,
    .tune_mirror = libvirt_tune_mirror,
    .tune_node = libvirt_tune_node,
    .end_mirror = libvirt_end_mirror,
    .pull = libvirt_pull,
    .live_domain = libvirt_live_domain,
    .add_layer = libvirt_add_layer,
    .merge_layer = libvirt_merge_layer,
    .set_secret = libvirt_set_secret,
    .qmp_with_fd = libvirt_qmp_with_fd,
};
