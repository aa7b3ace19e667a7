/* The keys of a store in a bucket; see layout.h. */
#include "core/s3/layout.h"

#include <stdio.h>
#include <string.h>

#include "backup/format/manifest.h"
#include "pure/base/text.h"

struct backup_s3_key backup_s3_chunk_key(const struct atl_pbs_digest *digest)
{
    char name[ATL_PBS_DIGEST_TEXT_SIZE];
    struct backup_s3_key key;
    atl_pbs_digest_to_text(digest, name);
    (void)snprintf(key.text, sizeof key.text, BACKUP_S3_CHUNKS "%.4s/%s", name, name);
    return key;
}

static struct backup_s3_key make_content_key(const char *ns, const char *rest)
{
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    struct backup_s3_key key = {0};
    atl_buf_text(&text, BACKUP_S3_CONTENT);
    atl_pbs_namespace_to_path(ns, &text);
    atl_buf_text(&text, rest);
    const bool fits = atl_copy(key.text, sizeof key.text, text.data);
    atl_assert(fits);
    return key;
}

struct backup_s3_key backup_s3_file_key(const char *ns, const struct atl_pbs_snapshot *snapshot,
                                        const char *name)
{
    char folder[ATL_PBS_SNAPSHOT_TEXT_SIZE];
    atl_pbs_snapshot_to_text(snapshot, folder);
    ATL_FREE_AT_EXIT char *rest = atl_format("%s/%s", folder, name);
    return make_content_key(ns, rest);
}

struct backup_s3_key backup_s3_namespace_key(const char *ns)
{
    return make_content_key(ns, BACKUP_S3_NAMESPACE);
}

/* Returns the rest after the folders of the namespace, or NULL. */
static char *read_namespace(char *path, struct backup_s3_name *name)
{
    ATL_BUF_AT_EXIT struct atl_buf ns = {0};
    while (path != NULL && atl_text_begins(path, "ns/")) {
        path += strlen("ns/");
        const char *level = strsep(&path, "/");
        if (!atl_pbs_name_valid(level))
            return NULL;
        atl_buf_printf(&ns, "%s%s", ns.length > 0 ? "/" : "", level);
    }
    return atl_pbs_namespace_valid(ns.data) && atl_copy(name->ns, sizeof name->ns, ns.data ?: "") ? path
                                                                                                  : NULL;
}

static enum backup_s3_kind read_content_key(const char *path, struct backup_s3_name *name)
{
    ATL_FREE_AT_EXIT char *copy = atl_strdup(path);
    char *rest = read_namespace(copy, name);
    char *file = rest != NULL ? strrchr(rest, '/') : NULL;
    if (file == NULL)
        return atl_text_is(rest, BACKUP_S3_NAMESPACE) ? BACKUP_S3_IS_NAMESPACE : BACKUP_S3_IS_FOREIGN;
    *file++ = '\0';
    if (atl_pbs_file_kind_of(file) == ATL_PBS_FILE_OTHER ||
        atl_pbs_snapshot_from_text(rest, &name->snapshot, NULL) != ATL_OK)
        return BACKUP_S3_IS_FOREIGN;
    return strcmp(file, ATL_PBS_MANIFEST_BLOB) == 0 ? BACKUP_S3_IS_MANIFEST : BACKUP_S3_IS_FILE;
}

enum backup_s3_kind backup_s3_read_key(const char *key, struct backup_s3_name *name)
{
    if (atl_text_begins(key, BACKUP_S3_CONTENT))
        return read_content_key(key + strlen(BACKUP_S3_CONTENT), name);
    if (atl_text_begins(key, BACKUP_S3_PROBES) && atl_pbs_name_valid(key + strlen(BACKUP_S3_PROBES)))
        return BACKUP_S3_IS_PROBE;
    if (atl_pbs_digest_from_text(atl_path_name(key), &name->digest) &&
        strcmp(key, backup_s3_chunk_key(&name->digest).text) == 0)
        return BACKUP_S3_IS_CHUNK;
    return BACKUP_S3_IS_FOREIGN;
}
