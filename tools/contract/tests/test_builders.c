/* Tests the generated constructors and setters. */
#include "atl_test.h"

#include "atoll/store/v1/store.msg.h"

static void setters_mark_even_zero_as_given(void **)
{
    auto file = pb_store_file();
    assert_false(file.has_absent || file.has_content);
    pb_store_file_set_absent(&file, false);
    pb_store_file_set_content(&file, "", 0);
    assert_true(file.has_absent && file.has_content);
}

static void set_borrows_a_string_and_copy_copies_it(void **)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    auto file = pb_store_file_new(&arena);
    const char *path = "user.cfg";
    pb_store_file_set_path(file, path);
    assert_ptr_equal(file->path, path);
    pb_store_file_copy_path(file, &arena, path);
    assert_ptr_not_equal(file->path, path);
    assert_string_equal(file->path, path);
    pb_store_file_copy_path(file, &arena, NULL);
    assert_null(file->path);
}

static void add_keeps_the_items_of_an_existing_list(void **)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    auto reply = pb_store_list_reply();
    const Atoll__Store__V1__File *files[100];
    size_t capacity = 0;
    for (size_t i = 0; i < ATL_COUNT(files); i++) {
        files[i] = pb_store_file_new(&arena);
        pb_store_list_reply_add_file(&reply, &arena, i < 7 ? NULL : &capacity, files[i]);
    }
    assert_int_equal(reply.n_file, ATL_COUNT(files));
    assert_memory_equal(reply.file, files, sizeof(files));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(setters_mark_even_zero_as_given),
        cmocka_unit_test(set_borrows_a_string_and_copy_copies_it),
        cmocka_unit_test(add_keeps_the_items_of_an_existing_list),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
