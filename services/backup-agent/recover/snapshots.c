/* Finds and describes the snapshots of a store, and recovers their key. */
#include <dirent.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "backup/format/blob.h"
#include "backup/master.h"
#include "io/fs.h"
#include "pure/base/text.h"
#include "recover.h"

constexpr int DEPTH_MAX = 2 * ATL_PBS_NAMESPACE_DEPTH_MAX + 3;

static enum atl_code open_source(const char *store, const char *path, struct atl_pbs_snapshot *name,
                                 struct atl_pbs_source *source, struct atl_error *err)
{
    ATL_BUF_AT_EXIT struct atl_buf ns = {0};
    while (atl_text_begins(path, "ns/") && strchr(path + 3, '/')) {
        size_t length = strcspn(path + 3, "/");
        atl_buf_printf(&ns, "%s%.*s", ns.length ? "/" : "", (int)length, path + 3);
        path += 3 + length + 1;
    }
    ATL_TRY(atl_pbs_snapshot_from_text(path, name, err));
    return atl_pbs_source_from_folder(store, ns.data, name, source, err);
}

enum atl_code backup_recover_snapshot_init(struct backup_recover_snapshot *snapshot, const char *store,
                                           const char *path, struct atl_error *err)
{
    ATL_BUF_AT_EXIT struct atl_buf blob = {0};
    ATL_TRY(open_source(store, path, &snapshot->name, &snapshot->source, err));
    ATL_TRY(snapshot->source.get_file(snapshot->source.context, ATL_PBS_MANIFEST_BLOB, &blob, err));
    return atl_pbs_manifest_decode(blob.data, blob.length, &snapshot->manifest, err);
}

void backup_recover_snapshot_done(struct backup_recover_snapshot *snapshot)
{
    if (snapshot->source.close)
        snapshot->source.close(snapshot->source.context);
    atl_pbs_manifest_done(&snapshot->manifest);
}

/* Without a fitting key, the first one makes the reader explain the refusal. */
static const struct atl_pbs_key *choose_key(const struct backup_recover *recover,
                                            const struct atl_pbs_manifest *manifest)
{
    for (size_t i = 0; i < recover->key_count; i++)
        if (atl_pbs_manifest_verify(manifest, &recover->keys[i], NULL) != ATL_E_DENIED)
            return &recover->keys[i];
    return recover->key_count > 0 ? recover->keys : NULL;
}

enum atl_code backup_recover_open(const struct backup_recover *recover, const char *path,
                                  struct atl_pbs_reader **ret_reader, struct atl_error *err)
{
    ATL_CLEANUP(backup_recover_snapshot_done) struct backup_recover_snapshot snapshot = {0};
    ATL_TRY(backup_recover_snapshot_init(&snapshot, recover->store, path, err));
    const struct atl_pbs_source source = snapshot.source;
    snapshot.source = (struct atl_pbs_source){0};
    return atl_pbs_reader_open_source(&source, &snapshot.name, choose_key(recover, &snapshot.manifest),
                                      ret_reader, err);
}

struct visit {
    const struct backup_recover *recover;
    enum atl_code (*run)(const struct backup_recover *recover, const char *path, struct atl_error *err);
    size_t failures;
    size_t locked; /* snapshots without their key */
};

static int is_named(const struct dirent *entry)
{
    return entry->d_name[0] != '.' && strcmp(entry->d_name, "lost+found") != 0;
}

/* Visits each folder with a manifest, in the order of the names. */
static void visit_folder(struct visit *visit, const char *path, int depth)
{
    ATL_FREE_AT_EXIT char *folder = atl_format("%s/%s", visit->recover->store, path);
    ATL_FREE_AT_EXIT char *manifest = atl_format("%s/" ATL_PBS_MANIFEST_BLOB, folder);
    ATL_FREE_AT_EXIT struct dirent **entries = NULL;
    struct atl_error error = {0};
    int count = 0;
    if (depth >= 3 && access(manifest, F_OK) == 0)
        error.code = visit->run(visit->recover, path, &error);
    else if (depth < DEPTH_MAX && (count = scandir(folder, &entries, is_named, alphasort)) < 0 &&
             errno != ENOTDIR)
        (void)atl_fail(&error, ATL_E_IO, NULL, "cannot read the folder: %s", strerror(errno));
    if (error.code != ATL_OK) {
        const bool is_locked = error.code == ATL_E_DENIED;
        fprintf(stderr, "%s: %s%s\n", depth ? path : folder, is_locked ? "not checked: " : "", error.text);
        ++*(is_locked ? &visit->locked : &visit->failures);
    }
    for (int i = 0; i < count; i++) {
        ATL_FREE_AT_EXIT char *child = atl_format("%s%s%s", path, depth ? "/" : "", entries[i]->d_name);
        visit_folder(visit, child, depth + 1);
        free(entries[i]);
    }
}

static enum atl_code visit_store(struct visit *visit, struct atl_error *err)
{
    ATL_FREE_AT_EXIT char *chunks = atl_format("%s/.chunks", visit->recover->store);
    if (access(chunks, F_OK) != 0)
        return atl_fail(err, ATL_E_ABSENT, NULL, "%s is not a store: %s: %s", visit->recover->store, chunks,
                        strerror(errno));
    visit_folder(visit, "", 0);
    if (visit->locked > 0)
        return atl_fail(err, ATL_E_DENIED, NULL,
                        "snapshots with errors: %zu; not checked, because --key lacks their key: %zu",
                        visit->failures, visit->locked);
    return visit->failures == 0
               ? ATL_OK
               : atl_fail(err, ATL_E_INVALID, NULL, "snapshots with errors: %zu", visit->failures);
}

static enum atl_code print_snapshot(const struct backup_recover *recover, const char *path,
                                    struct atl_error *err)
{
    ATL_CLEANUP(backup_recover_snapshot_done) struct backup_recover_snapshot snapshot = {0};
    ATL_TRY(backup_recover_snapshot_init(&snapshot, recover->store, path, err));
    char fingerprint[ATL_PBS_FINGERPRINT_TEXT_SIZE] = "-";
    uint64_t size = 0;
    if (snapshot.manifest.has_fingerprint)
        atl_pbs_fingerprint_to_text(&snapshot.manifest.fingerprint, fingerprint);
    for (size_t i = 0; i < snapshot.manifest.file_count; i++)
        size += snapshot.manifest.files[i].size;
    printf("%s\t%" PRIu64 "\t%.23s\n", path, size, fingerprint);
    return ATL_OK;
}

enum atl_code backup_recover_list(const struct backup_recover *recover, struct atl_error *err)
{
    return visit_store(&(struct visit){.recover = recover, .run = print_snapshot}, err);
}

enum atl_code backup_recover_verify(const struct backup_recover *recover, struct atl_error *err)
{
    if (recover->operands[0])
        return backup_recover_check(recover, recover->operands[0], err);
    return visit_store(&(struct visit){.recover = recover, .run = backup_recover_check}, err);
}

enum atl_code backup_recover_files(const struct backup_recover *recover, struct atl_error *err)
{
    ATL_CLEANUP(backup_recover_snapshot_done) struct backup_recover_snapshot snapshot = {0};
    enum atl_code code = backup_recover_snapshot_init(&snapshot, recover->store, recover->operands[0], err);
    for (size_t i = 0; i < snapshot.manifest.file_count; i++) {
        const struct atl_pbs_file *file = &snapshot.manifest.files[i];
        printf("%s\t%" PRIu64 "\t%s\n", file->name, file->size, atl_pbs_crypt_mode_to_text(file->crypt_mode));
    }
    return code;
}

static enum atl_code read_sealed_key(const struct backup_recover_snapshot *snapshot, struct atl_buf *sealed,
                                     struct atl_error *err)
{
    ATL_BUF_AT_EXIT struct atl_buf blob = {0};
    if (!atl_pbs_manifest_find(&snapshot->manifest, ATL_PBS_MASTER_BLOB))
        return atl_fail(err, ATL_E_ABSENT, NULL, "the snapshot was made without a master key");
    struct atl_pbs_codec *codec = atl_pbs_codec_new(NULL);
    enum atl_code code = snapshot->source.get_file(snapshot->source.context, ATL_PBS_MASTER_BLOB, &blob, err);
    if (code == ATL_OK)
        code = atl_pbs_blob_decode(codec, blob.data, blob.length, sealed, err);
    atl_pbs_codec_free(codec);
    return code;
}

enum atl_code backup_recover_key(const struct backup_recover *recover, struct atl_error *err)
{
    ATL_CLEANUP(backup_recover_snapshot_done) struct backup_recover_snapshot snapshot = {0};
    ATL_CLEANUP(atl_pbs_key_done) struct atl_pbs_key key = {0};
    ATL_BUF_AT_EXIT struct atl_buf sealed = {0};
    ATL_BUF_AT_EXIT struct atl_buf pem = {0};
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    ATL_TRY(backup_recover_snapshot_init(&snapshot, recover->store, recover->operands[0], err));
    ATL_TRY(read_sealed_key(&snapshot, &sealed, err));
    ATL_TRY(atl_fs_read(recover->operands[1], 65536, NULL, &pem, err));
    ATL_TRY(atl_pbs_master_open(pem.data, recover->passphrase, &sealed, &key, err));
    ATL_TRY(atl_pbs_manifest_verify(&snapshot.manifest, &key, err));
    atl_pbs_key_to_text(&key, &text);
    puts(text.data);
    return ATL_OK;
}
