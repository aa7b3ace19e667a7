/* Every stored field that looks like a reference has a mark, and a removal changes only what it must. */
#include "atl_test.h"

#include <string.h>

#include "pure/base/array.h"
#include "pure/base/text.h"
#include "pure/config/reference_readers.h"

static bool has_mark(const struct atl_message *table, uint32_t position)
{
    const struct atl_mark *mark = atl_marks;
    while (mark->message != NULL && (mark->message != table || mark->position != position))
        mark++;
    return mark->message != NULL;
}

static bool looks_like_reference(const struct atl_field *field)
{
    static const char *const formats[] = {"pve-node",   "pve-storage-id", "pve-volume-id", "pve-vmid",
                                          "pve-poolid", "pve-userid",     "pve-groupid",   "pve-bridge-id",
                                          "pve-realm",  "pve-ha-"};
    for (size_t i = 0; field->format != NULL && i < ATL_COUNT(formats); i++)
        if (atl_text_begins(field->format, formats[i]))
            return (field->flags & ATL_F_NOT_IMPLEMENTED) == 0;
    return false;
}

static void find_unmarked(const struct atl_message *table, const char *id_field, struct atl_buf *found)
{
    for (uint32_t i = 0; i < table->count; i++) {
        const struct atl_field *field = &table->fields[i];
        ATL_FREE_AT_EXIT char *name = atl_format("%s.%s\n", table->name, field->name);
        if (field->sub != NULL)
            find_unmarked(field->sub, NULL, found);
        else if (looks_like_reference(field) && !has_mark(table, i) && !atl_text_is(field->name, id_field) &&
                 strstr(found->data, name) == NULL)
            atl_buf_text(found, name);
    }
}

static void stored_references_have_marks(void **)
{
    ATL_BUF_AT_EXIT struct atl_buf found = {0};
    atl_buf_text(&found, "");
    for (const struct atl_file_kind *kind = atl_file_kinds; kind->path != NULL; kind++)
        if (kind->table != NULL)
            find_unmarked(kind->table, kind->id_field, &found);
    /* No file keeps import-from, and the source of a replication follows its guest. A recovery plan names
     * objects of another site. */
    assert_string_equal(found.data, "atoll.qemu.v1.Drive.import-from\n"
                                    "atoll.qemu.v1.Efidisk0.import-from\n"
                                    "atoll.qemu.v1.Tpmstate0.import-from\n"
                                    "atoll.replication.v1.Settings.source\n"
                                    "atoll.recovery.v1.Settings.guests\n"
                                    "atoll.recovery.v1.Settings.pool\n"
                                    "atoll.recovery.v1.Group.guests\n"
                                    "atoll.recovery.v1.Group.pool\n"
                                    "atoll.recovery.v1.Settings.source-storage\n");
}

static void a_removal_keeps_the_rest_of_the_file(void **)
{
    static const struct {
        const char *path, *name, *before, *after;
    } cases[] = {
        {"firewall/cluster.fw", "7",
         "[RULES]\n# web\nIN DROP -source +sdn/guest-ipam-7\nIN  DROP -dest +sdn/guest-ipam-70\n",
         "[RULES]\n# web\nIN  DROP -dest +sdn/guest-ipam-70\n"},
        {"mapping/usb.cfg", "n2", "# keys\nkey\n\tmap node=n2,id=046d:c52b\n\tmap node=n1,id=046d:c52b\n",
         "# keys\nkey\n\tmap node=n1,id=046d:c52b\n"},
        {"ha/groups.cfg", "n2", "group: a\n\tnodes n1:1,n2:2,n20\n\tcolour red\n",
         "group: a\n\tnodes n1:1,n20\n\tcolour red\n"},
        {"jobs.cfg", "100", "realm-sync: s\n\trealm corp\n\nvzdump: j\n\texclude 100\n",
         "realm-sync: s\n\trealm corp\n\nvzdump: j\n\tall 1\n"},
    };
    for (size_t i = 0; i < ATL_COUNT(cases); i++) {
        ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
        ATL_BUF_AT_EXIT struct atl_buf text = {0};
        struct atl_linked_file *file =
            atl_linked_file_read(cases[i].path, cases[i].before, strlen(cases[i].before), &arena);
        for (size_t k = 0; k < file->uses.count; k++)
            if (strcmp(file->uses.items[k].to.name, cases[i].name) == 0)
                assert_true(atl_linked_file_forget(file, &file->uses.items[k]));
        atl_linked_file_write(file, &text);
        assert_string_equal(text.data, cases[i].after);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(stored_references_have_marks),
                                       cmocka_unit_test(a_removal_keeps_the_rest_of_the_file)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
