/* The migration to UTF-8, and the refusal of other encodings afterwards. */
#include "atl_test.h"

#include "core/migrations/migrations.h"
#include "core/tree/encoding.h"

#define BYTES(text) text, sizeof(text) - 1

static const struct {
    const char *path;
    const char *bytes;
    size_t size;
    const char *converted; /* NULL: the file stays */
} files[] = {
    {"datacenter.cfg", BYTES("\xff\xfe#\0\xfc\0\r\0\n\0"), "#ü\n"},
    {"firewall/100.fw", BYTES("\0#\0\xfc\0\n"), "#ü\n"},
    {"ha/rules.cfg", BYTES("#ü\r\n"), NULL},
    {"notes.txt", BYTES("\xfc"), NULL},
    {"priv/own.cfg", BYTES("\xfc"), NULL},
    {"priv/storage/a.b.pw", BYTES("\xff\xfep\0w\0"), "pw"},
    {"priv/storage/keys/0.enc", BYTES("\xfc"), NULL},
    {"storage.cfg", BYTES("#\x80 ü \x81\n\x1a"), "#€ ü \xc2\x81\n"},
    {"user.cfg", BYTES("no\0text\0"), NULL},
};

static void fill_tree(struct config_tree *tree)
{
    config_tree_init(tree, 1);
    for (size_t i = 0; i < ATL_COUNT(files); i++)
        assert_int_equal(config_tree_load(tree, files[i].path, files[i].bytes, files[i].size, 1, NULL),
                         ATL_OK);
}

static void the_files_that_atoll_reads_keep_their_letters_and_the_others_their_bytes(void **)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct config_ops ops = {.arena = &arena};
    struct config_ops again = {.arena = &arena};
    struct config_tree tree;
    fill_tree(&tree);
    config_migrate_encodings(&tree, &ops);
    assert_int_equal(config_ops_apply(&ops, &tree, NULL), ATL_OK);
    for (size_t i = 0; i < ATL_COUNT(files); i++) {
        const char *text = files[i].converted;
        if (!config_tree_has(&tree, files[i].path, text ?: files[i].bytes,
                             text != NULL ? strlen(text) : files[i].size))
            fail_msg("%s is '%s'", files[i].path, config_tree_text(&tree, files[i].path));
    }
    config_migrate_encodings(&tree, &again);
    assert_int_equal(again.count, 0);
    config_tree_done(&tree);
}

static void an_editor_cannot_rename_another_encoding_into_place(void **)
{
    struct config_tree tree;
    struct atl_error err = {0};
    struct config_op op = {.kind = CONFIG_RENAME, .path = "notes.txt", .to = "storage.cfg"};
    const struct config_txn txn = {.ops = &op, .op_count = 1};
    fill_tree(&tree);
    assert_int_equal(config_txn_check_encoding(&tree, &txn, &err), ATL_E_INVALID);
    assert_non_null(strstr(err.text, "storage.cfg:1: the file is not UTF-8"));
    op.to = "priv/notifications.cfg";
    assert_int_equal(config_txn_check_encoding(&tree, &txn, &err), ATL_OK);
    config_tree_done(&tree);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_files_that_atoll_reads_keep_their_letters_and_the_others_their_bytes),
        cmocka_unit_test(an_editor_cannot_rename_another_encoding_into_place),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
