/* The SQLite backend: committed data is loaded again, and forgotten requests are not. */
#include "atl_test.h"

#include <sqlite3.h>
#include <sys/stat.h>
#include <unistd.h>

#include "tree/drivers/backend.h"

static char dir[] = "/tmp/atl-engine-XXXXXX";
static struct atl_error err;

struct loaded {
    uint64_t epoch;
    uint64_t number;
    size_t files;
    size_t requests;
    char text[256];
};

static void on_loaded_revision(void *user, uint64_t epoch, uint64_t number)
{
    ((struct loaded *)user)->epoch = epoch;
    ((struct loaded *)user)->number = number;
}

static enum atl_code on_loaded_file(void *user, const struct config_backend_change *file, struct atl_error *)
{
    struct loaded *loaded = user;
    size_t used = strlen(loaded->text);
    (void)snprintf(loaded->text + used, sizeof loaded->text - used, "%s@%u=%.*s;", file->path,
                   (unsigned int)file->number, (int)file->size, (const char *)file->bytes);
    loaded->files++;
    return ATL_OK;
}

static void on_loaded_request(void *user, const struct config_backend_request *)
{
    ((struct loaded *)user)->requests++;
}

static void *open_backend(void)
{
    void *backend = NULL;
    const struct config_backend_options options = {.state_dir = dir};
    assert_atl_ok(config_backend_sqlite.open(&options, &backend, &err), &err);
    return backend;
}

static struct loaded load(void *backend)
{
    struct loaded loaded = {.number = 0};
    const struct config_backend_sink sink = {.user = &loaded,
                                             .revision = on_loaded_revision,
                                             .file = on_loaded_file,
                                             .request = on_loaded_request};
    assert_atl_ok(config_backend_sqlite.load(backend, &sink, &err), &err);
    return loaded;
}

static int create_dir(void **)
{
    return mkdtemp(dir) == NULL ? -1 : 0;
}

static void remove_files(void)
{
    static const char *const names[] = {"tree.db", "tree.db-wal", "tree.db-journal"};
    for (size_t i = 0; i < ATL_COUNT(names); i++) {
        char path[128];
        (void)snprintf(path, sizeof path, "%s/%s", dir, names[i]);
        (void)unlink(path); /* some do not exist */
    }
}

static int remove_dir(void **)
{
    remove_files();
    return rmdir(dir);
}

static void committed_data_is_loaded_again(void **)
{
    void *backend = open_backend();
    assert_int_equal(load(backend).number, 0);
    const struct config_backend_change changes[] = {
        {.path = "a", .bytes = "1", .size = 1, .number = 1},
        {.path = "b", .bytes = "", .size = 0, .number = 1},
        {.path = "a", .bytes = "22", .size = 2, .number = 2},
        {.path = "c", .bytes = "x\0y", .size = 3, .number = 2},
        {.path = "b", .number = 3},
    };
    const struct config_backend_request requests[] = {{.id = {1}, .number = 1, .at = 100},
                                                      {.id = {2}, .number = 3, .at = 200}};
    const struct config_backend_commit commit = {.changes = changes,
                                                 .change_count = ATL_COUNT(changes),
                                                 .requests = requests,
                                                 .request_count = ATL_COUNT(requests),
                                                 .number = 3};
    assert_atl_ok(config_backend_sqlite.commit(backend, &commit, &err), &err);
    config_backend_sqlite.close(backend);
    backend = open_backend();
    struct loaded loaded = load(backend);
    assert_int_equal(loaded.epoch, 1);
    assert_int_equal(loaded.number, 3);
    assert_int_equal(loaded.files, 2);
    assert_int_equal(strncmp(loaded.text, "a@2=22;c@2=x", 12), 0);
    assert_int_equal(loaded.requests, 2);
    const struct config_backend_commit forget = {.number = 3, .forget_through = 1};
    assert_atl_ok(config_backend_sqlite.commit(backend, &forget, &err), &err);
    assert_int_equal(load(backend).requests, 1);
    config_backend_sqlite.close(backend);
}

static off_t log_size(void)
{
    char path[128];
    struct stat status;
    (void)snprintf(path, sizeof path, "%s/tree.db-wal", dir);
    assert_int_equal(stat(path, &status), 0);
    return status.st_size;
}

/* A write logs only two pages: one for the file and one for the request. */
static void a_change_of_a_small_file_writes_two_pages(void **)
{
    static char text[3000];
    void *backend = open_backend();
    uint64_t number = load(backend).number;
    off_t before = 0;
    for (int i = 0; i < 2; i++) {
        memset(text, 'a' + i, sizeof text);
        number++;
        before = log_size();
        const struct config_backend_change change = {
            .path = "small", .bytes = text, .size = sizeof text - (size_t)i, .number = number};
        const struct config_backend_request request = {.id = {9}, .number = number, .at = 300};
        const struct config_backend_commit commit = {.changes = &change,
                                                     .change_count = 1,
                                                     .requests = &request,
                                                     .request_count = 1,
                                                     .number = number};
        assert_atl_ok(config_backend_sqlite.commit(backend, &commit, &err), &err);
    }
    assert_int_equal(log_size() - before, 2 * (4096 + 24));
    config_backend_sqlite.close(backend);
    backend = open_backend();
    assert_int_equal(load(backend).number, number); /* although the revision row was not written */
    const struct config_backend_commit forget = {.number = number, .forget_through = number};
    assert_atl_ok(config_backend_sqlite.commit(backend, &forget, &err), &err);
    struct loaded loaded = load(backend);
    assert_int_equal(loaded.requests, 0);
    assert_int_equal(loaded.number, number);
    config_backend_sqlite.close(backend);
}

static void the_files_are_for_the_owner_alone(void **)
{
    void *backend = open_backend();
    const struct config_backend_commit commit = {.number = 4};
    assert_atl_ok(config_backend_sqlite.commit(backend, &commit, &err), &err);
    static const char *const names[] = {"tree.db", "tree.db-wal"};
    for (size_t i = 0; i < ATL_COUNT(names); i++) {
        char path[128];
        struct stat status;
        (void)snprintf(path, sizeof path, "%s/%s", dir, names[i]);
        assert_int_equal(stat(path, &status), 0);
        assert_int_equal(status.st_mode & 0777, 0600);
    }
    config_backend_sqlite.close(backend);
}

static void two_cannot_hold_it(void **)
{
    void *backend = open_backend();
    void *second = NULL;
    const struct config_backend_options options = {.state_dir = dir};
    assert_int_equal(config_backend_sqlite.open(&options, &second, &err), ATL_E_LIMIT);
    config_backend_sqlite.close(backend);
}

static void a_folder_that_is_not_there_is_an_error(void **)
{
    void *backend = NULL;
    const struct config_backend_options options = {.state_dir = "/nowhere/at/all"};
    assert_int_equal(config_backend_sqlite.open(&options, &backend, &err), ATL_E_IO);
    assert_null(backend);
    assert_ptr_equal(config_backend_find("sqlite"), &config_backend_sqlite);
    assert_null(config_backend_find("paper"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(committed_data_is_loaded_again),
        cmocka_unit_test(a_change_of_a_small_file_writes_two_pages),
        cmocka_unit_test(the_files_are_for_the_owner_alone),
        cmocka_unit_test(two_cannot_hold_it),
        cmocka_unit_test(a_folder_that_is_not_there_is_an_error),
    };
    return cmocka_run_group_tests(tests, create_dir, remove_dir);
}
