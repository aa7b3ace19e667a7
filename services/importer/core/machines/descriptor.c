/* Reads the descriptor of a disk on an ESXi host. */
#include "core/machines/descriptor.h"

#include <string.h>
#include <strings.h>

#include "core/machines/vmx.h"
#include "core/plan.h"
#include "pure/base/number.h"
#include "pure/base/text.h"
#include "pure/formats/lines.h"

#define CLONE_IT "clone it with vmkfstools -i, or export the machine as OVF"

constexpr int SECTOR = 512;

static bool is_extent(const char *line)
{
    return atl_text_begins(line, "RW ") || atl_text_begins(line, "RDONLY ") ||
           atl_text_begins(line, "NOACCESS ");
}

/* Parses an extent line such as: RW 41943040 VMFS "web-flat.vmdk" */
static enum atl_code read_extent(char *line, struct importer_descriptor *descriptor, struct atl_error *err)
{
    char *rest = line;
    char *head = strsep(&rest, "\"");
    const char *file = strsep(&rest, "\"");
    const char *access = atl_text_item(&head, "");
    const char *count = atl_text_item(&head, "");
    const char *type = atl_text_item(&head, "");
    uint64_t sectors = 0;
    if (descriptor->flat_file != NULL)
        return atl_fail(err, ATL_E_INVALID, NULL, "the disk consists of several files; " CLONE_IT);
    if (type == NULL || !atl_uint_from_text(count, &sectors) || sectors == 0 ||
        sectors > STORAGE_SIZE_MAX / SECTOR)
        return atl_fail(err, ATL_E_INVALID, NULL, "the extent of the disk has no valid size");
    if (strcmp(type, "VMFSRDM") == 0 || strcmp(type, "VMFSRAW") == 0)
        return atl_fail(err, ATL_E_INVALID, NULL, "the disk is a raw device mapping; " CLONE_IT);
    if (strcmp(access, "RW") != 0 || rest == NULL || (strcmp(type, "VMFS") != 0 && strcmp(type, "FLAT") != 0))
        return atl_fail(err, ATL_E_INVALID, NULL, "the disk has an extent of the type %s %s; " CLONE_IT,
                        access, type);
    if (strstr(file, "://") != NULL)
        return atl_fail(err, ATL_E_INVALID, NULL,
                        "the disk is an object of vSAN or vVols; move it to a VMFS or NFS datastore first");

    rest = atl_text_trim(rest);
    if (file[0] == '\0' || file[0] == '[' || strpbrk(file, "/\\") != NULL || strcmp(file, "..") == 0 ||
        (rest[0] != '\0' && strcmp(rest, "0") != 0))
        return atl_fail(err, ATL_E_INVALID, NULL, "the extent '%s' is not a whole file beside the descriptor",
                        file);

    descriptor->flat_file = file;
    descriptor->size_bytes = sectors * SECTOR;
    return ATL_OK;
}

static enum atl_code read_setting(char *line, struct importer_descriptor *descriptor, struct atl_error *err)
{
    char *key = NULL;
    char *value = NULL;
    if (line[0] == '#' || !importer_vmx_split(line, &key, &value))
        return ATL_OK;

    if (strcmp(key, "cid") == 0)
        descriptor->content_id = value;
    if (strcmp(key, "parentfilenamehint") == 0 ||
        (strcmp(key, "parentcid") == 0 && strcasecmp(value, "ffffffff") != 0))
        return atl_fail(
            err, ATL_E_INVALID, NULL,
            "the disk holds only the changes since a snapshot; delete all snapshots of the machine "
            "and consolidate its disks, or export it as OVF");
    if (atl_text_begins(key, "encryption") ||
        (strcmp(key, "ddb.iofilters") == 0 && strstr(value, "vmwarevmcrypt") != NULL))
        return atl_fail(err, ATL_E_INVALID, NULL, "the disk is encrypted; decrypt it at the source");
    return ATL_OK;
}

enum atl_code importer_descriptor_read(const void *bytes, size_t size, struct atl_arena *arena,
                                       struct importer_descriptor *ret_descriptor, struct atl_error *err)
{
    struct importer_descriptor descriptor = {.content_id = ""};
    struct atl_error extent_error = {0}; /* reported last: a setting may explain it better */
    struct atl_lines lines = {0};
    if (size >= IMPORTER_DESCRIPTOR_MAX ||
        importer_vmx_lines(&lines, bytes, size > 0 ? strnlen(bytes, size) : 0, arena) != ATL_OK)
        return atl_fail(err, ATL_E_INVALID, NULL, "the file is not the descriptor of a flat disk; " CLONE_IT);

    for (char *line = atl_lines_next(&lines); line != NULL; line = atl_lines_next(&lines)) {
        line = atl_text_trim(line);
        if (is_extent(line) && extent_error.code == ATL_OK)
            (void)read_extent(line, &descriptor, &extent_error);
        else if (read_setting(line, &descriptor, err) != ATL_OK)
            return ATL_E_INVALID;
    }
    if (extent_error.code != ATL_OK)
        return atl_fail(err, ATL_E_INVALID, NULL, "%s", extent_error.text);
    if (descriptor.flat_file == NULL)
        return atl_fail(err, ATL_E_INVALID, NULL, "the file is not the descriptor of a flat disk; " CLONE_IT);
    *ret_descriptor = descriptor;
    return ATL_OK;
}
