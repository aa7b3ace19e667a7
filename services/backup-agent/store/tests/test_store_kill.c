/*
 * Ends a backup, a repair, a removal and a garbage collection before each call that changes the store, and
 * checks what is left. The linker routes these calls through this file, which also checks that nothing gets
 * its final name before it was flushed.
 */
#include "atl_test.h"

#include <fcntl.h>
#include <ftw.h>
#include <stdio.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "core/store/marks.h"
#include "store/work/work.h"

constexpr int EXIT_KILLED = 42;
constexpr int FLUSHED_MAX = 4096;
constexpr int CHUNKS = 6;

static char folder[64];
static struct backup_store store;
static struct backup_chunk_driver quick_driver;
static const struct backup_work work = {.store = &store};
static struct atl_error err;
static struct atl_pbs_digest digests[CHUNKS];

static int steps_left; /* 0: no kill */
static ino_t flushed[FLUSHED_MAX];
static size_t flushed_count;
static void (*after_marking)(void);

static void take_step(void)
{
    if (steps_left > 0 && --steps_left == 0)
        _exit(EXIT_KILLED);
}

static ino_t inode_of(int fd, const char *path)
{
    struct stat status;
    return fstatat(fd, path, &status, AT_EMPTY_PATH) == 0 ? status.st_ino : 0;
}

/* A file counts as flushed only once, because a new file can get the same inode. */
static bool take_flushed(ino_t inode)
{
    bool found = false;
    for (size_t i = 0; i < flushed_count; i++) {
        found = found || flushed[i] == inode;
        flushed[i] = flushed[i] == inode ? 0 : flushed[i];
    }
    return found;
}

/* NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp,readability-identifier-naming) */
int __real_renameat(int from_fd, const char *from, int to_fd, const char *to);
int __real_unlinkat(int fd, const char *path, int flags);
int __real_mkdirat(int fd, const char *path, mode_t mode);
int __wrap_renameat(int from_fd, const char *from, int to_fd, const char *to);
int __wrap_unlinkat(int fd, const char *path, int flags);
int __wrap_mkdirat(int fd, const char *path, mode_t mode);
int __wrap_fsync(int fd);
int __wrap_sync_file_range(int fd, off_t offset, off_t size, unsigned int flags);

int __wrap_renameat(int from_fd, const char *from, int to_fd, const char *to)
{
    take_step();
    if (strstr(to, "trash") == NULL && strstr(to, ".bad") == NULL)
        atl_assert(take_flushed(inode_of(from_fd, from)));
    if (strcmp(from, "snapshot") == 0)
        atl_assert(take_flushed(inode_of(from_fd, "snapshot/disk.didx")) &&
                   take_flushed(inode_of(from_fd, "snapshot/" ATL_PBS_MANIFEST_BLOB)) &&
                   take_flushed(inode_of(store.fd, ".chunks")));
    return __real_renameat(from_fd, from, to_fd, to);
}

int __wrap_unlinkat(int fd, const char *path, int flags)
{
    take_step();
    return __real_unlinkat(fd, path, flags);
}

int __wrap_mkdirat(int fd, const char *path, mode_t mode)
{
    take_step();
    return __real_mkdirat(fd, path, mode);
}

int __wrap_fsync(int fd)
{
    take_step();
    atl_assert(flushed_count < FLUSHED_MAX);
    flushed[flushed_count++] = inode_of(fd, "");
    if (after_marking != NULL && inode_of(fd, "") == inode_of(store.fd, BACKUP_TRASH))
        ATL_STEAL(after_marking)();
    return 0;
}

int __wrap_sync_file_range(int, off_t, off_t, unsigned int)
{
    take_step();
    return 0;
}
/* NOLINTEND(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp,readability-identifier-naming) */

/* Skips the empty folders, which saves most of the time. */
static enum atl_code list_quickly(void *self, unsigned int prefix, backup_chunk_fn *fn, void *user,
                                  struct atl_error *error)
{
    for (size_t i = 0; i < CHUNKS; i++)
        if (prefix == digests[i].bytes[0] * 256U + digests[i].bytes[1])
            return backup_chunks_in_folder.list(self, prefix, fn, user, error);
    return ATL_OK;
}

static void must(enum atl_code code)
{
    if (code != ATL_OK)
        (void)fprintf(stderr, "%s\n", err.text);
    atl_assert(code == ATL_OK);
}

static struct backup_ref ref_of(int64_t time)
{
    return (struct backup_ref){.ns = "", .snapshot = {"vm", "100", time}};
}

/* Chunk N holds the one byte N. The snapshot has the chunks `first` and `first + 1`. */
static void write_snapshot(int64_t time, uint8_t first, bool repairs)
{
    const struct backup_ref ref = ref_of(time);
    ATL_CLEANUP(backup_checker_done) struct backup_checker checker = {.codec = atl_pbs_codec_new(NULL)};
    ATL_PBS_MANIFEST_AT_EXIT struct atl_pbs_manifest manifest = {0};
    ATL_PBS_INDEX_AT_EXIT struct atl_pbs_index index = {0};
    ATL_BUF_AT_EXIT struct atl_buf bytes = {0};
    struct backup_writer *writer = NULL;
    must(backup_writer_begin(&store, &ref,
                             &(const struct backup_writer_options){.user = "a@pve", .repairs = repairs},
                             &writer, &err));
    for (uint8_t byte = first; byte < first + 2; byte++) {
        atl_pbs_blob_encode(checker.codec, &byte, 1, false, NULL, &bytes);
        must(backup_writer_put_chunk(writer, &checker, &digests[byte], 1, &bytes, &err));
        must(atl_pbs_index_append(&index, &digests[byte], 1, &err));
    }
    const struct atl_pbs_file file = {.name = "disk.didx", .size = 2, .csum = atl_pbs_index_csum(&index)};
    atl_buf_reset(&bytes);
    atl_pbs_index_encode(&index, &bytes);
    atl_pbs_manifest_init(&manifest, &ref.snapshot);
    must(atl_pbs_manifest_add(&manifest, &file, &err));
    must(backup_writer_put_file(writer, file.name, &bytes, &index, &err));
    must(backup_writer_commit(writer, &manifest, &err));
    backup_writer_free(writer);
}

static void back_up(int64_t time, uint8_t first)
{
    write_snapshot(time, first, false);
}

static void remove_snapshot(int64_t time)
{
    const struct backup_ref ref = ref_of(time);
    must(backup_snapshot_remove(&store, &ref, &err));
}

static bool has_snapshot(int64_t time)
{
    const struct backup_ref ref = ref_of(time);
    ATL_FREE_AT_EXIT char *path = backup_snapshot_path(&ref, NULL);
    atl_assert(backup_path_exists(store.fd, path) == backup_snapshot_is_finished(&store, &ref));
    return backup_path_exists(store.fd, path);
}

static bool has_chunk(size_t number)
{
    uint64_t position = 0;
    return store.driver->locate(store.chunks, &digests[number], &position, NULL) == ATL_OK;
}

static enum atl_code verify(void)
{
    return backup_verify(&work, &(const struct backup_verify){.scope.ns = ""}, &err);
}

static size_t count_names(const char *path)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct atl_list names;
    must(backup_folder_list(store.fd, path, &arena, &names, &err));
    return names.count;
}

static int remove_one(const char *path, const struct stat *, int, struct FTW *)
{
    return remove(path);
}

/* The store begins with snapshot 1, of the chunks 0 and 1. */
static int set_up(void **)
{
    for (size_t i = 0; i < CHUNKS; i++)
        digests[i] = atl_pbs_digest_of(NULL, &(const uint8_t){(uint8_t)i}, 1);
    flushed_count = 0;
    strcpy(folder, "/tmp/atl-store-XXXXXX");
    atl_assert(mkdtemp(folder) != NULL);
    must(backup_store_create(folder, &err));
    must(backup_store_init(&store, folder, &err));
    quick_driver = *store.driver;
    quick_driver.list = list_quickly;
    store.driver = &quick_driver;
    back_up(1, 0);
    return 0;
}

static int tear_down(void **)
{
    backup_store_done(&store);
    return nftw(folder, remove_one, 8, FTW_DEPTH | FTW_PHYS);
}

static void replace_snapshot(void)
{
    back_up(2, 1);
    remove_snapshot(1);
    must(backup_collect(&work, &err));
}

/* Returns false if the work ended before that step. */
static bool work_until(void (*fn)(void), int step)
{
    int status = 0;
    (void)fflush(NULL);
    pid_t pid = fork();
    if (pid == 0) {
        steps_left = step;
        fn();
        _exit(0);
    }
    assert_int_equal(waitpid(pid, &status, 0), pid);
    assert_true(WIFEXITED(status) && (WEXITSTATUS(status) == 0 || WEXITSTATUS(status) == EXIT_KILLED));
    return WEXITSTATUS(status) == EXIT_KILLED;
}

static void a_kill_at_any_step_damages_nothing(void **state)
{
    int step = 1;
    for (; work_until(replace_snapshot, step); step++) {
        assert_true(has_snapshot(1) || has_snapshot(2));
        must(backup_collect(&work, &err));
        assert_atl_ok(verify(), &err);
        assert_int_equal(has_chunk(0), has_snapshot(1));
        assert_int_equal(has_chunk(2), has_snapshot(2));
        assert_int_equal(
            count_names(BACKUP_SESSIONS) + count_names(BACKUP_TRASH) + count_names(".chunks/.staged"), 0);
        back_up(3, 2);
        assert_atl_ok(verify(), &err);
        assert_int_equal(tear_down(state), 0);
        set_up(state);
    }
    assert_true(step > 25);
}

static void repair_snapshot(void)
{
    write_snapshot(1, 0, true);
}

static void a_killed_repair_leaves_the_snapshot_failed_or_whole(void **)
{
    const struct backup_ref ref = ref_of(1);
    const struct backup_snapshot_edit edit = {
        .notes = "kept", .protect = true, .verify_state = "failed", .verify_upid = ""};
    ATL_FREE_AT_EXIT char *index = backup_snapshot_path(&ref, "disk.didx");
    int step = 1;
    for (bool killed = true; killed; step++) {
        ATL_PBS_MANIFEST_AT_EXIT struct atl_pbs_manifest manifest = {0};
        must(store.driver->mark_bad(store.chunks, &digests[0], &err));
        assert_int_equal(unlinkat(store.fd, index, 0), 0);
        must(backup_snapshot_edit(&store, &ref, &edit, &err));
        killed = work_until(repair_snapshot, step);
        must(backup_snapshot_read_manifest(&store, &ref, &manifest, &err));
        assert_string_equal(backup_marks_read(&manifest).notes, "kept");
        assert_true(has_chunk(1) && backup_snapshot_is_protected(&store, &ref));
        if (killed && strcmp(backup_marks_read(&manifest).verify_state, "failed") == 0)
            repair_snapshot();
        else
            assert_string_equal(backup_marks_read(&manifest).verify_state, "");
        assert_atl_ok(verify(), &err);
    }
    assert_true(step > 15);
}

static void back_up_old_chunks(void)
{
    back_up(3, 0);
}

static void a_backup_between_marking_and_sweeping_keeps_its_chunks(void **)
{
    back_up(2, 4);
    remove_snapshot(1);
    after_marking = back_up_old_chunks;
    must(backup_collect(&work, &err));
    assert_true(has_snapshot(3));
    assert_atl_ok(verify(), &err);
    remove_snapshot(3);
    must(backup_collect(&work, &err));
    assert_false(has_chunk(0));
}

static void a_damaged_index_stops_the_collection(void **)
{
    const struct backup_ref ref = ref_of(1);
    ATL_FREE_AT_EXIT char *path = backup_snapshot_path(&ref, NULL);
    must(backup_file_replace(store.fd, path, "disk.didx", &(const struct atl_buf){0}, &err));
    assert_int_equal(backup_collect(&work, &err), ATL_E_INVALID);
    assert_non_null(strstr(err.text, path));
    assert_true(has_chunk(0));
    assert_int_equal(verify(), ATL_E_STATE);
}

static void an_upload_replaces_a_truncated_chunk(void **)
{
    char name[ATL_PBS_DIGEST_TEXT_SIZE];
    atl_pbs_digest_to_text(&digests[1], name);
    ATL_FREE_AT_EXIT char *path = atl_format("%s/.chunks/%.4s/%s", folder, name, name);
    assert_int_equal(truncate(path, ATL_PBS_BLOB_MIN), 0);
    back_up(2, 1);
    assert_atl_ok(verify(), &err);
}

static void count_lookup(void *count)
{
    ++*(size_t *)count;
}

static void a_backup_looks_each_chunk_of_its_base_up_once(void **)
{
    size_t lookups = 0;
    const struct backup_ref ref = ref_of(2);
    const struct backup_writer_options options = {
        .user = "a@pve", .on_lookup = count_lookup, .lookup_user = &lookups};
    ATL_PBS_MANIFEST_AT_EXIT struct atl_pbs_manifest manifest = {0};
    ATL_PBS_INDEX_AT_EXIT struct atl_pbs_index index = {0};
    ATL_BUF_AT_EXIT struct atl_buf bytes = {0};
    struct backup_writer *writer = NULL;
    must(backup_writer_begin(&store, &ref, &options, &writer, &err));
    must(backup_writer_read_base(writer, "disk.didx", &bytes, &index, &err));
    ATL_CLEANUP(backup_checker_done) struct backup_checker checker = {.codec = atl_pbs_codec_new(NULL)};
    atl_pbs_blob_encode(checker.codec, &(const uint8_t){2}, 1, false, NULL, &bytes);
    must(backup_writer_put_chunk(writer, &checker, &digests[2], 1, &bytes, &err));
    must(atl_pbs_index_append(&index, &digests[2], 1, &err));
    atl_buf_reset(&bytes);
    atl_pbs_index_encode(&index, &bytes);
    const struct atl_pbs_file file = {.name = "disk.didx", .size = 3, .csum = atl_pbs_index_csum(&index)};
    atl_pbs_manifest_init(&manifest, &ref.snapshot);
    must(atl_pbs_manifest_add(&manifest, &file, &err));
    must(backup_writer_put_file(writer, file.name, &bytes, &index, &err));
    must(backup_writer_commit(writer, &manifest, &err));
    backup_writer_free(writer);
    assert_int_equal(lookups, 3);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_kill_at_any_step_damages_nothing, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_killed_repair_leaves_the_snapshot_failed_or_whole, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(a_backup_between_marking_and_sweeping_keeps_its_chunks, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(a_backup_looks_each_chunk_of_its_base_up_once, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_damaged_index_stops_the_collection, set_up, tear_down),
        cmocka_unit_test_setup_teardown(an_upload_replaces_a_truncated_chunk, set_up, tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
