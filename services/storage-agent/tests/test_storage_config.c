/* storage.cfg: interpretation of settings, and changes that preserve the rest of the file. */
#include "atl_test.h"

#include "atoll/storage/v1/storage.atl.h"
#include "core/config.h"
#include "core/disks.h"
#include "pure/config/files.h"
#include "pure/storage/storage_types.h"

static const char file[] = "dir: local\n"
                           "\tpath /var/lib/vz\n"
                           "\tcontent iso,vztmpl,images\n"
                           "\n"
                           "nfs: share\n"
                           "\tserver 10.0.0.1\n"
                           "\texport /x\n"
                           "\tpath /mnt/pve/share\n"
                           "\tnodes pve1,pve2\n"
                           "\tfancy-new-word 7\n"
                           "\n"
                           "dir: off\n"
                           "\tpath /srv/off\n"
                           "\tdisable 1\n"
                           "\tcontent-dirs iso=my/isos\n"
                           "\tis_mountpoint yes\n"
                           "\tpreallocation falloc\n";

struct bench {
    struct atl_arena arena;
    struct storage_config config;
    struct atl_buf text;
    struct atl_errors errors;
    struct atl_error err;
    struct storage_change change;
};

static int set_up(void **state)
{
    struct bench *bench = atl_new0(struct bench);
    *state = bench;
    bench->change =
        (struct storage_change){.ret_text = &bench->text, .errors = &bench->errors, .err = &bench->err};
    assert_atl_ok(storage_config_read(file, sizeof file - 1, &bench->arena, &bench->config, &bench->err),
                  &bench->err);
    return 0;
}

static int tear_down(void **state)
{
    struct bench *bench = *state;
    atl_buf_done(&bench->text);
    atl_arena_done(&bench->arena);
    free(bench);
    return 0;
}

static void settings_are_read_with_their_defaults(void **state)
{
    const struct bench *bench = *state;
    assert_int_equal(bench->config.count, 3);
    const struct storage_definition *local = storage_config_find(&bench->config, "local");
    assert_string_equal(local->path, "/var/lib/vz");
    assert_true(storage_supports_content(local, STORAGE_ISO));
    assert_false(storage_supports_content(local, STORAGE_ROOTDIR));
    assert_false(local->shared);
    assert_true(local->create_base);
    assert_int_equal(local->default_format, STORAGE_RAW);
    assert_string_equal(local->dirs[STORAGE_ISO], "template/iso");
    const struct storage_definition *share = storage_config_find(&bench->config, "share");
    assert_true(share->shared);
    assert_true(storage_is_on_node(share, "pve2"));
    assert_false(storage_is_on_node(share, "pve"));
    assert_string_equal(share->content_text, "images");
    const struct storage_definition *off = storage_config_find(&bench->config, "off");
    assert_true(off->disabled);
    assert_string_equal(off->dirs[STORAGE_ISO], "my/isos");
    assert_string_equal(off->mountpoint, "/srv/off");
    assert_int_equal(off->preallocation, STORAGE_PREALLOCATE_FALLOC);
    assert_null(storage_config_find(&bench->config, "none"));
}

static void a_storage_that_cannot_be_used_says_why(void **state)
{
    struct bench *bench = *state;
    static const struct {
        const char *id;
        const char *node;
        enum storage_content content;
        enum atl_code code;
        const char *text;
    } cases[] = {
        {"local", "pve1", STORAGE_ISO, ATL_OK, ""},
        {"local", "pve1", STORAGE_BACKUP, ATL_E_INVALID,
         "storage 'local' does not support content type 'backup'"},
        {"off", "pve1", STORAGE_ISO, ATL_E_STATE, "storage 'off' is disabled"},
        {"share", "pve3", STORAGE_IMAGES, ATL_E_STATE, "storage 'share' is not available on node 'pve3'"},
        {"share", "pve1", STORAGE_IMAGES, ATL_OK, ""},
    };
    for (size_t i = 0; i < ATL_COUNT(cases); i++) {
        struct atl_error err = {0};
        const struct storage_definition *storage = storage_config_find(&bench->config, cases[i].id);
        assert_int_equal(storage_check_usable(storage, cases[i].node, cases[i].content, "content", &err),
                         cases[i].code);
        assert_string_equal(err.text, cases[i].text);
    }
    const struct storage_definition *storage = NULL;
    assert_int_equal(storage_config_require(&bench->config, "none", &storage, &bench->err), ATL_E_ABSENT);
    assert_string_equal(bench->err.text, "storage 'none' does not exist");
}

static void the_digest_is_the_sha1_of_the_file(void **state)
{
    struct bench *bench = *state;
    struct storage_config empty;
    assert_atl_ok(storage_config_read(NULL, 0, &bench->arena, &empty, &bench->err), &bench->err);
    assert_string_equal(empty.file.digest, "da39a3ee5e6b4b0d3255bfef95601890afd80709");
    assert_int_equal(strlen(bench->config.file.digest), 40);
    assert_string_not_equal(bench->config.file.digest, empty.file.digest);
}

static void a_new_storage_comes_last_and_others_stay_as_they_are(void **state)
{
    struct bench *bench = *state;
    Atoll__Storage__V1__CreateRequest request = ATOLL__STORAGE__V1__CREATE_REQUEST__INIT;
    Atoll__Storage__V1__Config config = ATOLL__STORAGE__V1__CONFIG__INIT;
    char id[] = "new";
    char type[] = "dir";
    char path[] = "/srv/new";
    request.storage = id;
    request.type = type;
    request.config = &config;
    config.path = path;
    assert_atl_ok(storage_config_add(&bench->config, &request, &bench->arena, &bench->change), &bench->err);
    assert_non_null(strstr(bench->text.data, "fancy-new-word 7"));
    assert_non_null(strstr(bench->text.data, "dir: new\n\tpath /srv/new\n"));
    struct storage_config again;
    assert_atl_ok(
        storage_config_read(bench->text.data, bench->text.length, &bench->arena, &again, &bench->err),
        &bench->err);
    assert_int_equal(again.count, 4);
    assert_string_equal(again.storages[3].id, "new");
    assert_string_equal(again.storages[3].content_text, "images,rootdir");
}

static void a_storage_that_cannot_be_added_is_refused_with_every_parameter_at_fault(void **state)
{
    struct bench *bench = *state;
    Atoll__Storage__V1__CreateRequest request = ATOLL__STORAGE__V1__CREATE_REQUEST__INIT;
    Atoll__Storage__V1__Config config = ATOLL__STORAGE__V1__CONFIG__INIT;
    char id[] = "local";
    char fresh[] = "fresh";
    char type[] = "dir";
    char unknown[] = "drbd";
    char content[] = "images,none";
    char dirs[] = "iso=../up";
    char vgname[] = "vg0";
    request.storage = id;
    request.type = type;
    request.config = &config;
    assert_int_equal(storage_config_add(&bench->config, &request, &bench->arena, &bench->change),
                     ATL_E_EXISTS);
    assert_string_equal(bench->err.text, "storage ID 'local' already defined");
    request.storage = fresh;
    request.type = unknown;
    assert_int_equal(storage_config_add(&bench->config, &request, &bench->arena, &bench->change),
                     ATL_E_UNIMPLEMENTED);
    request.type = type;
    config.content = content;
    config.content_dirs = dirs;
    config.vgname = vgname;
    assert_int_equal(storage_config_add(&bench->config, &request, &bench->arena, &bench->change),
                     ATL_E_INVALID);
    assert_int_equal(bench->errors.count, 4);
    assert_string_equal(bench->errors.items[0].field, "path");
    assert_string_equal(bench->errors.items[1].field, "vgname");
    assert_string_equal(bench->errors.items[2].field, "content");
    assert_string_equal(bench->errors.items[3].field, "content-dirs");
    assert_int_equal(bench->text.length, 0);
}

static void paths_that_could_lead_elsewhere_are_refused(void **state)
{
    static const char *const paths[] = {"/",  "",       "relative", "/a/../b", "/a/./b",
                                        "//", "/a/../", "/a,b",     "/a\nb"};
    struct bench *bench = *state;
    char id[] = "fresh";
    char type[] = "dir";
    for (size_t i = 0; i < ATL_COUNT(paths); i++) {
        Atoll__Storage__V1__CreateRequest request = ATOLL__STORAGE__V1__CREATE_REQUEST__INIT;
        Atoll__Storage__V1__Config config = ATOLL__STORAGE__V1__CONFIG__INIT;
        bench->errors = (struct atl_errors){0};
        request.storage = id;
        request.type = type;
        request.config = &config;
        config.path = atl_arena_strdup(&bench->arena, paths[i]);
        if (storage_config_add(&bench->config, &request, &bench->arena, &bench->change) != ATL_E_INVALID)
            fail_msg("path '%s' was taken", paths[i]);
        assert_string_equal(bench->errors.items[0].field, "path");
    }
}

static void a_change_keeps_the_rest_and_honours_the_digest(void **state)
{
    struct bench *bench = *state;
    Atoll__Storage__V1__UpdateRequest request = ATOLL__STORAGE__V1__UPDATE_REQUEST__INIT;
    Atoll__Storage__V1__Config config = ATOLL__STORAGE__V1__CONFIG__INIT;
    char id[] = "local";
    char wrong[] = "0000";
    char deleted_keys[] = "content";
    request.storage = id;
    request.config = &config;
    request.digest = wrong;
    config.has_shared = true;
    config.shared = true;
    assert_int_equal(storage_config_change(&bench->config, &request, &bench->arena, &bench->change),
                     ATL_E_CONFLICT);
    request.digest = bench->config.file.digest;
    request.delete_ = deleted_keys;
    assert_atl_ok(storage_config_change(&bench->config, &request, &bench->arena, &bench->change),
                  &bench->err);
    struct storage_config again;
    assert_atl_ok(
        storage_config_read(bench->text.data, bench->text.length, &bench->arena, &again, &bench->err),
        &bench->err);
    assert_int_equal(again.count, 3);
    assert_true(again.storages[0].shared);
    assert_string_equal(again.storages[0].path, "/var/lib/vz");
    assert_string_equal(again.storages[0].content_text, "images,rootdir");
    assert_non_null(strstr(bench->text.data, "fancy-new-word 7"));
    assert_false(bench->config.storages[0].shared); /* the parsed input is unchanged */
}

static void fixed_settings_can_be_neither_changed_nor_deleted(void **state)
{
    struct bench *bench = *state;
    Atoll__Storage__V1__UpdateRequest request = ATOLL__STORAGE__V1__UPDATE_REQUEST__INIT;
    Atoll__Storage__V1__Config config = ATOLL__STORAGE__V1__CONFIG__INIT;
    char id[] = "local";
    char path[] = "/other";
    char deleted_keys[] = "path;server";
    request.storage = id;
    request.config = &config;
    config.path = path;
    assert_int_equal(storage_config_change(&bench->config, &request, &bench->arena, &bench->change),
                     ATL_E_INVALID);
    assert_string_equal(bench->errors.items[0].field, "path");
    bench->errors = (struct atl_errors){0};
    request.config = NULL;
    request.delete_ = deleted_keys;
    assert_int_equal(storage_config_change(&bench->config, &request, &bench->arena, &bench->change),
                     ATL_E_INVALID);
    assert_string_equal(bench->errors.items[0].field, "delete");
}

static void a_removed_storage_leaves_the_others(void **state)
{
    struct bench *bench = *state;
    assert_atl_ok(storage_config_remove(&bench->config, "share", &bench->change), &bench->err);
    struct storage_config again;
    assert_atl_ok(
        storage_config_read(bench->text.data, bench->text.length, &bench->arena, &again, &bench->err),
        &bench->err);
    assert_int_equal(again.count, 2);
    assert_string_equal(again.storages[0].id, "local");
    assert_string_equal(again.storages[1].id, "off");
    assert_int_equal(storage_config_remove(&bench->config, "none", &bench->change), ATL_E_ABSENT);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

static void read_text(struct bench *bench, const char *text)
{
    assert_atl_ok(storage_config_read(text, strlen(text), &bench->arena, &bench->config, &bench->err),
                  &bench->err);
}

static void a_clear_setting_is_taken_and_an_unusable_one_is_named(void **state)
{
    struct bench *bench = *state;
    struct atl_warnings warnings = {.arena = &bench->arena, .file = "storage.cfg"};
    read_text(bench, "dir: one\n path /srv//one/\n is_mountpoint = Yes # USB\n\n"
                     "dir: two\n path /srv/two\n server nas\n content-dirs iso=/isos\n is_mountpoint ja\n");
    assert_string_equal(bench->config.storages[0].path, "/srv/one");
    assert_string_equal(bench->config.storages[0].mountpoint, "/srv/one");
    storage_config_check(&bench->config, &warnings);
    assert_int_equal(warnings.count, 3);
    assert_non_null(strstr(warnings.items[0].text, "storage.cfg:7: 'server': "));
    assert_non_null(strstr(warnings.items[1].text, "storage.cfg:8: 'content-dirs': "));
    assert_non_null(strstr(warnings.items[2].text, "storage.cfg:9: 'is_mountpoint': "));
}

static bool is_accepted(const struct atl_storage_type *type, const char *key)
{
    const char *const *at = type->keys;
    while (*at != NULL && strcmp(*at, key) != 0)
        at++;
    return *at != NULL;
}

/* The value 1 is wrong for some keys. The codec then warns instead. */
static void each_key_that_a_type_lacks_warns_in_a_file(void **state)
{
    struct bench *bench = *state;
    const struct atl_message *table = &atl_msg_storage_v1_Config;
    for (const char *const *name = atl_message_field(&atl_msg_storage_v1_CreateRequest, "type")->values;
         *name != NULL; name++) {
        const struct atl_storage_type *type = atl_storage_type_find(*name);
        for (uint32_t i = 0; type != NULL && i < table->count; i++) {
            const char *key = table->fields[i].name;
            const char *text = atl_arena_format(&bench->arena, "%s: one\n\t%s 1\n", *name, key);
            struct atl_warnings warnings = {.arena = &bench->arena, .file = "storage.cfg"};
            bool warns = false;
            read_text(bench, text);
            atl_file_check("storage.cfg", text, strlen(text), &warnings);
            storage_config_check(&bench->config, &warnings);
            for (size_t k = 0; k < warnings.count; k++)
                warns |= strstr(warnings.items[k].text, "storage.cfg:2:") != NULL;
            if (!warns && (!is_accepted(type, key) || strcmp(key, "nowritecache") == 0))
                fail_msg("%s of the type %s has no effect and no warning", key, *name);
        }
    }
}

static void the_rate_of_overwriting_is_a_size(void **state)
{
    struct bench *bench = *state;
    struct atl_warnings warnings = {.arena = &bench->arena, .file = "storage.cfg"};
    read_text(bench, "lvm: one\n vgname a\n saferemove_throughput -104857600\n\n"
                     "lvm: two\n vgname b\n saferemove_throughput 100m\n\n"
                     "lvm: three\n vgname c\n saferemove_throughput fast\n");
    storage_config_check(&bench->config, &warnings);
    assert_int_equal(warnings.count, 1);
    assert_non_null(strstr(warnings.items[0].text, "storage.cfg:11: 'saferemove_throughput': "));
}

static void the_lowest_bandwidth_limit_applies(void **state)
{
    struct bench *bench = *state;
    read_text(bench, "dir: one\n bwlimit default=8,migration=2\n\ndir: two\n bwlimit default=8,clone=0\n");
    const struct storage_definition *storages = bench->config.storages;
    assert_int_equal(storage_bandwidth_limit(&storages[0], STORAGE_CLONING, 0), 8192);
    assert_int_equal(storage_bandwidth_limit(&storages[0], STORAGE_MIGRATING, 5000), 2048);
    assert_int_equal(storage_bandwidth_limit(&storages[1], STORAGE_MIGRATING, 5000), 5000);
    assert_int_equal(storage_bandwidth_limit(&storages[1], STORAGE_CLONING, 0), 0);
}

static void the_place_of_an_imported_storage_is_not_destroyed(void **state)
{
    static const char text[] = "zfspool: z\n\tpool tank/data\n\timported 1\n\n"
                               "lvmthin: t\n\tvgname pve\n\tthinpool data\n\timported 1\n\n"
                               "dir: d\n\tpath /mnt/pve/old/vz\n\timported 1\n\n"
                               "lvm: far\n\tvgname far\n\tnodes n2\n\timported 1\n\n"
                               "lvm: own\n\tvgname own\n";
    static const struct {
        struct storage_place place;
        enum atl_code code;
    } cases[] = {{{.type = "zfspool", .name = "tank", .node = "n1"}, ATL_E_STATE},
                 {{.type = "lvm", .name = "pve", .node = "n1"}, ATL_E_STATE},
                 {{.type = "lvmthin", .name = "data", .group = "pve", .node = "n1"}, ATL_E_STATE},
                 {{.type = "dir", .name = "old", .node = "n1"}, ATL_E_STATE},
                 {{.type = "lvm", .name = "far", .node = "n1"}, ATL_OK},
                 {{.type = "lvm", .name = "own", .node = "n1"}, ATL_OK}};
    struct bench *bench = *state;
    const struct storage_uses uses = {.arena = &bench->arena, .config = &bench->config};
    assert_atl_ok(storage_config_read(text, sizeof text - 1, &bench->arena, &bench->config, &bench->err),
                  &bench->err);
    for (size_t i = 0; i < ATL_COUNT(cases); i++)
        assert_int_equal(storage_place_check_unused(&cases[i].place, &uses, &bench->err), cases[i].code);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_clear_setting_is_taken_and_an_unusable_one_is_named, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(the_rate_of_overwriting_is_a_size, set_up, tear_down),
        cmocka_unit_test_setup_teardown(each_key_that_a_type_lacks_warns_in_a_file, set_up, tear_down),
        cmocka_unit_test_setup_teardown(the_lowest_bandwidth_limit_applies, set_up, tear_down),
        TEST(settings_are_read_with_their_defaults),
        TEST(a_storage_that_cannot_be_used_says_why),
        TEST(the_digest_is_the_sha1_of_the_file),
        TEST(a_new_storage_comes_last_and_others_stay_as_they_are),
        TEST(a_storage_that_cannot_be_added_is_refused_with_every_parameter_at_fault),
        TEST(paths_that_could_lead_elsewhere_are_refused),
        TEST(a_change_keeps_the_rest_and_honours_the_digest),
        TEST(fixed_settings_can_be_neither_changed_nor_deleted),
        TEST(a_removed_storage_leaves_the_others),
        TEST(the_place_of_an_imported_storage_is_not_destroyed),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
