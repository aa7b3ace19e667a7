/* The line with a guest's identity, and the decision on each write. */
#include "atl_test.h"

#include "atoll/qemu/v1/qemu.atl.h"
#include "pure/base/text.h"
#include "pure/codec/codec.h"
#include "pure/codec/guest_identity.h"

#define OWN            "0123456789abcdef0123456789abcdef"
#define FREE           "11111111111111111111111111111111"
#define TAKEN          "22222222222222222222222222222222"
#define NEW            ATL_GUEST_IDENTITY_NEW
#define LINE(id, text) "#atoll-identity: " #id " " text "\n"

static void the_line_ends_the_first_section(void **)
{
    static const char *const rows[][2] = {
        {"", LINE(100, OWN)},
        {"#note\ncores: 2", "#note\ncores: 2\n" LINE(100, OWN)},
        {"cores: 2\r\n\r\n[one]\r\n", "cores: 2\r\n" LINE(100, OWN) "\r\n[one]\r\n"},
        {"#atoll-identity%3A 101 " FREE "\ncores: 2\n\n [one]\n" LINE(100, NEW),
         "cores: 2\n" LINE(100, OWN) "\n [one]\n"},
        {"#atoll-identity: my passport\n", "#atoll-identity: my passport\n" LINE(100, OWN)}};
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    for (size_t i = 0; i < ATL_COUNT(rows); i++) {
        const char *text = atl_guest_identity_write(rows[i][0], OWN, 100, &arena);
        assert_string_equal(text, rows[i][1]);
        assert_string_equal(atl_guest_identity_write(text, OWN, 100, &arena), text);
        assert_string_equal(atl_guest_identity_read(text, strlen(text), 100, &arena), OWN);
        assert_null(atl_guest_identity_read(text, strlen(text), 101, &arena));
    }
}

static void the_notes_neither_show_it_nor_set_it(void **)
{
    static const char text[] =
        "#a\n#atoll-identity%3A 100 " OWN "\ndescription: atoll-identity: 100 " FREE "\n";
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    ATL_BUF_AT_EXIT struct atl_buf out = {0};
    const struct atl_message *table = &atl_msg_qemu_v1_File;
    struct atl_section *sections = NULL;
    size_t count = 0;
    assert_int_equal(atl_guest_decode(table, text, strlen(text), &arena, &sections, &count, NULL), ATL_OK);
    atl_guest_encode(table, sections, count, &out);
    assert_null(atl_guest_identity_read(out.data, out.length, 0, &arena));
    assert_int_equal(atl_guest_decode(table, out.data, out.length, &arena, &sections, &count, NULL), ATL_OK);
    assert_string_equal(atl_message_text(table, sections[0].message, "description", &arena),
                        "a\natoll-identity: 100 " FREE);
}

static bool is_taken(const char *identity, void *)
{
    return strcmp(identity, TAKEN) == 0;
}

static void each_write_has_its_identity(void **)
{
    static const struct {
        const char *text, *present;
        bool is_by_editor;
        const char *wanted;
    } rows[] = {{"cores: 2\n", NULL, false, NEW},       {"cores: 2\n", OWN, false, OWN},
                {LINE(100, FREE), NULL, true, FREE},    {LINE(101, FREE), NULL, true, NEW},
                {LINE(100, TAKEN), NULL, true, NEW},    {LINE(100, FREE), NULL, false, FREE},
                {LINE(100, FREE), OWN, true, OWN},      {LINE(100, NEW), OWN, true, OWN},
                {LINE(100, FREE), OWN, false, FREE},    {LINE(100, TAKEN), OWN, false, NEW},
                {LINE(100, NEW), OWN, false, NEW},      {LINE(101, FREE), OWN, false, OWN},
                {LINE(100, TAKEN), TAKEN, false, TAKEN}};
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    for (size_t i = 0; i < ATL_COUNT(rows); i++) {
        const struct atl_guest_identity_change change = {.text = rows[i].text,
                                                         .vmid = 100,
                                                         .present = rows[i].present,
                                                         .is_by_editor = rows[i].is_by_editor,
                                                         .is_taken = is_taken};
        if (!atl_text_is(atl_guest_identity_choose(&change, &arena), rows[i].wanted))
            fail_msg("row %zu", i);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(the_line_ends_the_first_section),
                                       cmocka_unit_test(the_notes_neither_show_it_nor_set_it),
                                       cmocka_unit_test(each_write_has_its_identity)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
