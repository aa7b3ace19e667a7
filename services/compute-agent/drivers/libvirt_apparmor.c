/*
 * Removes unused images from a VM's AppArmor profile. At the end of a mirror, libvirt tries that too, but its
 * helper cannot parse the domain at that moment. libvirt then also leaves its label on the image.
 */
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "core/vm/domain.h"
#include "drivers/libvirt_volumes.h"
#include "drivers/procfs.h"
#include "io/fs.h"
#include "io/process.h"
#include "io/xml_read.h"
#include "pure/base/text.h"

#define PROFILE "/etc/apparmor.d/libvirt/libvirt-%s"

constexpr int RULES_MAX_BYTES = 1 << 20;

static bool remove_rules(struct atl_buf *rules, const char *image, bool is_denial)
{
    ATL_FREE_AT_EXIT char *path = realpath(image, NULL);
    ATL_FREE_AT_EXIT char *rule =
        atl_format("  %s\"%s\" %s,\n", is_denial ? "deny " : "", path ?: image, is_denial ? "w" : "rwk");
    const size_t length = strlen(rule);
    const size_t before = rules->length;
    for (char *at; (at = strstr(rules->data, rule)) != NULL; rules->length -= length)
        memmove(at, at + length, strlen(at + length) + 1);
    return rules->length < before;
}

/*
 * QEMU has a /dev of its own. While a device there has the label, libvirt refuses every later volume that
 * gets the device's number.
 */
static void remove_device(uint32_t vmid, const char *image)
{
    ATL_FREE_AT_EXIT char *path = realpath(image, NULL);
    struct stat ours;
    struct stat theirs;
    if (path == NULL || !atl_text_begins(path, "/dev/") || stat(path, &ours) != 0)
        return;
    ATL_FREE_AT_EXIT char *copy = atl_format("/proc/%" PRId64 "/root%s", compute_guest_pid(vmid), path);
    if (lstat(copy, &theirs) == 0 && S_ISBLK(theirs.st_mode) && theirs.st_dev != ours.st_dev)
        (void)unlink(copy); /* the next start of the VM makes a new /dev anyway */
}

/* Returns true if the rules named an image that only `before` has. */
static bool remove_unused(uint32_t vmid, struct atl_buf *rules, const char *before, const char *after)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    bool has_changed = false;
    const struct atl_xml *old = atl_xml_of(before, &arena);
    const struct atl_xml *present = atl_xml_of(after, &arena);
    ATL_XML_EACH (source, present != NULL ? old : NULL, "source") {
        const char *image = atl_xml_attribute(source, atl_xml_has(source, "file", "") ? "dev" : "file");
        if (image[0] != '/' || compute_domain_names_path(present, image))
            continue;
        has_changed |= remove_rules(rules, image, false);
        remove_device(vmid, image);
    }
    return has_changed;
}

static char *profile_of(virDomainPtr domain)
{
    char uuid[VIR_UUID_STRING_BUFLEN] = "";
    (void)virDomainGetUUIDString(domain, uuid); /* no profile has an empty id */
    return atl_format(PROFILE, uuid);
}

char *compute_libvirt_note_images(virDomainPtr domain)
{
    ATL_FREE_AT_EXIT char *profile = profile_of(domain);
    return access(profile, F_OK) == 0 ? virDomainGetXMLDesc(domain, 0) : NULL;
}

/* The rule that libvirt adds for a merge cannot override its own denial of writes to backing images. */
enum atl_code compute_libvirt_allow_merge(virDomainPtr domain, const char *const *layers,
                                          struct atl_error *err)
{
    ATL_FREE_AT_EXIT char *profile = profile_of(domain);
    ATL_FREE_AT_EXIT char *path = atl_format("%s.files", profile);
    ATL_BUF_AT_EXIT struct atl_buf rules = {0};
    bool has_changed = false;
    if (access(profile, F_OK) != 0)
        return ATL_OK;
    const enum atl_code code = atl_fs_read(path, RULES_MAX_BYTES, NULL, &rules, err);
    for (; code == ATL_OK && rules.length > 0 && *layers != NULL; layers++)
        has_changed |= remove_rules(&rules, *layers, true);
    return has_changed ? atl_fs_replace(path, rules.data, rules.length, NULL, err)
                       : code; /* libvirt loads it */
}

enum atl_code compute_libvirt_revoke_images(virDomainPtr domain, uint32_t vmid, const char *before,
                                            struct atl_error *err)
{
    ATL_FREE_AT_EXIT char *after = virDomainGetXMLDesc(domain, 0);
    ATL_FREE_AT_EXIT char *profile = profile_of(domain);
    ATL_FREE_AT_EXIT char *path = atl_format("%s.files", profile);
    ATL_BUF_AT_EXIT struct atl_buf rules = {0};
    if (after == NULL)
        return compute_libvirt_fail(err, "cannot read the domain");
    ATL_TRY(atl_fs_read(path, RULES_MAX_BYTES, NULL, &rules, err));
    if (rules.length == 0 || !remove_unused(vmid, &rules, before, after))
        return ATL_OK;
    ATL_TRY(atl_fs_replace(path, rules.data, rules.length, NULL, err));
    const struct atl_process_options options = {
        .argv = (const char *const[]){"apparmor_parser", "--replace", profile, NULL},
        .capture = 4096,
        .timeout = ATL_MINUTE};
    return atl_process_run(&options, NULL, NULL, err);
}
