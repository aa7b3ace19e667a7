/* Saved memory and disk mirrors, through libvirt. */
#include "drivers/libvirt_volumes.h"
#include "drivers/libvirt_api.h"

#include <stdlib.h>
#include <string.h>

#include "core/vm/xml.h"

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
    enum atl_code code = compute_libvirt_find(self, vmid, &domain, err);
    if (code != ATL_OK)
        return code;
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
    enum atl_code code = compute_libvirt_find(self, vmid, &domain, err);
    if (code != ATL_OK)
        return code;
    compute_xml_begin(&xml, "disk");
    compute_xml_attr(&xml, "type", mirror->block ? "block" : "file");
    compute_xml_empty(&xml, "driver", "type", mirror->format, NULL);
    compute_xml_begin(&xml, "source");
    compute_xml_attr(&xml, mirror->block ? "dev" : "file", mirror->path);
    if (mirror->shared) /* as in the domain's XML */
        compute_xml_empty(&xml, "seclabel", "model", "dac", "relabel", "no", NULL);
    compute_xml_end(&xml);
    compute_xml_end(&xml);
    if (virDomainBlockCopy(domain, mirror->target, xml.out.data, &limit, 1, VIR_DOMAIN_BLOCK_COPY_REUSE_EXT) <
        0)
        return compute_libvirt_fail(err, "cannot start the mirror");
    return ATL_OK;
}

/* libvirt keeps `cur` below `end` until the mirror is ready. */
static enum atl_code libvirt_mirror_progress(void *self, uint32_t vmid, const char *target, double *ret_done,
                                             struct atl_error *err)
{
    ATL_CLEANUP(free_domain) virDomainPtr domain = NULL;
    virDomainBlockJobInfo info = {0};
    enum atl_code code = compute_libvirt_find(self, vmid, &domain, err);
    if (code != ATL_OK)
        return code;
    int result = virDomainGetBlockJobInfo(domain, target, &info, 0);
    if (result < 0)
        return compute_libvirt_fail(err, "cannot read the state of the mirror");
    if (result == 0)
        return atl_fail(err, ATL_E_ABSENT, NULL, "the mirror has failed; check the free space of the target");
    *ret_done = info.end > 0 ? (double)info.cur / (double)info.end : 0;
    return ATL_OK;
}

static enum atl_code libvirt_end_mirror(void *self, uint32_t vmid, const char *target, bool pivot,
                                        struct atl_error *err)
{
    ATL_CLEANUP(free_domain) virDomainPtr domain = NULL;
    enum atl_code code = compute_libvirt_find(self, vmid, &domain, err);
    if (code == ATL_OK &&
        virDomainBlockJobAbort(domain, target, pivot ? VIR_DOMAIN_BLOCK_JOB_ABORT_PIVOT : 0) < 0)
        return compute_libvirt_fail(err, "cannot end the mirror");
    return code;
}

static enum atl_code libvirt_pull(void *self, uint32_t vmid, const char *target, uint64_t limit_bytes_s,
                                  struct atl_error *err)
{
    ATL_CLEANUP(free_domain) virDomainPtr domain = NULL;
    enum atl_code code = compute_libvirt_find(self, vmid, &domain, err);
    if (code == ATL_OK &&
        virDomainBlockPull(domain, target, limit_bytes_s, VIR_DOMAIN_BLOCK_PULL_BANDWIDTH_BYTES) < 0)
        return compute_libvirt_fail(err, "cannot start to copy the disk");
    return code;
}

const struct compute_volume_driver compute_libvirt_volumes = {
    .restore = libvirt_restore,
    .mirror = libvirt_mirror,
    .mirror_progress = libvirt_mirror_progress,
    .end_mirror = libvirt_end_mirror,
    .pull = libvirt_pull,
    .qmp_with_fd = libvirt_qmp_with_fd,
};
