/* vzdump.conf, the request for a guest, notes, selections and the volumes of a container. */
#include "atl_test.h"

#include "atl_test_disks.h"
#include "core/jobs/selection.h"
#include "core/jobs/settings.h"

static struct atl_arena arena;
static struct atl_warnings warnings;

static Atoll__Backup__V1__VzdumpSettings *parse(const char *text)
{
    warnings = (struct atl_warnings){.arena = &arena};
    return backup_settings_parse(text, strlen(text), &arena, &warnings);
}

static void given_options_override_those_of_the_node(void **)
{
    const Atoll__Backup__V1__VzdumpSettings *node =
        parse("\xef\xbb\xbf# x\r\ndumpdir: /srv\r\nCompress = \"ZSTD\" # best\r\nzstd 0\r\nall: yes\r\n"
              "exclude-path: '/a b' *.tmp\nexclude_path: /c\nnotes-template: a # b\nbwlimit: 5\n");
    assert_int_equal(warnings.count, 0);
    const Atoll__Backup__V1__VzdumpSettings *merged = backup_settings_merge(
        node, parse("storage: nas\nvmid: 100\nbwlimit: 0\nfleecing: 1,storage=ssd"), &arena);
    const Atoll__Backup__V1__GuestBackup *request = backup_settings_request(merged, 8, &arena);
    assert_false(merged->options->all);
    assert_string_equal(merged->options->notes_template, "a # b");
    assert_null(request->dumpdir);
    assert_string_equal(request->storage, "nas");
    assert_string_equal(request->compress, "zstd");
    assert_string_equal(request->mode, "snapshot");
    assert_string_equal(request->fleecing_storage, "ssd");
    assert_int_equal(request->threads, 4);
    assert_int_equal(request->bwlimit, 0);
    assert_int_equal(request->n_exclude_path, 3);
    assert_string_equal(request->exclude_path[0], "/a b");
    assert_true(request->stdexcludes);
}

static void a_mistyped_retention_prunes_nothing(void **)
{
    static const char *const lines[] = {"prune-backups: keep-lats=9", "prune-backup: keep-last=9",
                                        "remove: nope"};
    for (size_t i = 0; i < ATL_COUNT(lines); i++) {
        assert_false(backup_settings_complete(parse(lines[i]), &arena)->options->remove);
        assert_int_equal(warnings.count, 1);
    }
    assert_true(backup_settings_complete(parse("mode: fast"), &arena)->options->remove);
}

static void notes_expand_variables_and_escapes_once(void **)
{
    ATL_BUF_AT_EXIT struct atl_buf out = {0};
    const struct atl_param variables[] = {{"vmid", "{{vmid}}\\n"}};
    assert_int_equal(backup_notes_expand("{{vmid}}\\n\\\\n {{ {x}", variables, 1, &out, NULL), ATL_OK);
    assert_string_equal(out.data, "{{vmid}}\\n\n\\n {{ {x}");
    assert_int_equal(backup_notes_expand("{{id}}", variables, 1, &out, NULL), ATL_E_INVALID);
}

static const char *selected(const struct backup_guests *all, const char *option)
{
    static const char users[] = "pool:shop::102,104:\n";
    const struct backup_guests found =
        backup_select(all, parse(option)->options, atl_acl_parse(users, strlen(users), &arena, NULL), &arena);
    const char *text = "";
    for (size_t i = 0; i < found.count; i++)
        text = atl_arena_format(&arena, "%s%" PRIu32 "@%s ", text, found.items[i].vmid,
                                found.items[i].node != NULL ? found.items[i].node : "");
    return text;
}

static void selections_leave_out_the_guest_of_a_test_restore_but_not_its_clone(void **)
{
    static const char mark[] = "#Temporary guest 103 of a test restore.\n";
    struct backup_guests all = {0};
    backup_guests_add(&all, "nodes/a/lxc/1000.conf", "", 0, &arena);
    backup_guests_add(&all, "nodes/a/qemu-server/103.conf", mark, strlen(mark), &arena);
    backup_guests_add(&all, "nodes/b/qemu-server/102.conf", mark, strlen(mark), &arena);
    backup_guests_add(&all, "nodes/b/config", "", 0, &arena);
    backup_guests_sort(&all);
    assert_string_equal(selected(&all, "all: 1"), "102@b 1000@a ");
    assert_string_equal(selected(&all, "exclude: 102"), "1000@a ");
    assert_string_equal(selected(&all, "pool: shop"), "102@b ");
    assert_string_equal(selected(&all, "pool: absent"), "");
    assert_string_equal(selected(&all, "vmid: 1000 200,1000"), "200@ 1000@a ");
}

static void a_mount_point_is_included_unless_it_has_backup_0(void **)
{
    static const char text[] =
        "rootfs: s:100/r.raw\nmp0: s:100/a.raw,mp=/a\nmp1: s:100/b.raw,mp=/b,backup=no\n"
        "mp2: /srv,mp=/c,backup=1\nunused0: s:100/u.raw\n";
    const struct backup_guest guest = {100, "lxc", "a", text, strlen(text)};
    const Atoll__Backup__V1__IncludedGuest *row = backup_guest_volumes(&guest, &arena);
    assert_int_equal(row->n_children, 5);
    for (size_t i = 0; i < row->n_children; i++)
        assert_int_equal(row->children[i]->included, strcmp(row->children[i]->name, "s:100/r.raw") == 0 ||
                                                         strcmp(row->children[i]->name, "s:100/a.raw") == 0);
}

static void data_without_a_backup_is_found(void **)
{
    static const char container[] = "mp0: /srv,mp=/a\nmp1: /srv,mp=/b,backup=0\nmp2: /srv,mp=/c,ro=1\n"
                                    "mp3: local:vm-100-disk-1,mp=/d\nunused0: local:vm-100-disk-2\n";
    static const char vm[] = "scsi1: claims:9999/vm-9999-pvc-1.raw,backup=0\n";
    struct backup_guests guests = {0};
    backup_guests_add(&guests, "nodes/n/lxc/100.conf", container, strlen(container), &arena);
    backup_guests_add(&guests, "nodes/n/qemu-server/101.conf", vm, strlen(vm), &arena);
    assert_string_equal(backup_guest_omissions(&guests.items[0], &arena), "mp0,unused0");
    assert_null(backup_guest_omissions(&guests.items[1], &arena));
    assert_true(backup_guest_volumes(&guests.items[1], &arena)->children[0]->included);
    assert_false(backup_is_lone_claim(&guests, "claims:9999/vm-9999-pvc-1.raw"));
    assert_true(backup_is_lone_claim(&guests, "claims:vm-9999-pvc-2"));
    assert_false(backup_is_lone_claim(&guests, "my-pvc-store:vm-9999-disk-2"));
}

static void each_kind_of_disk_is_in_a_backup(void **)
{
    ATL_ARENA_AT_EXIT struct atl_arena scratch = {0};
    for (const struct atl_test_disk *disk = atl_test_disks(&scratch); disk->path != NULL; disk++) {
        struct backup_guests guests = {0};
        backup_guests_add(&guests, disk->path, disk->text, strlen(disk->text), &scratch);
        const Atoll__Backup__V1__IncludedGuest *row = backup_guest_volumes(&guests.items[0], &scratch);
        assert_true(row->n_children == 1 && row->children[0]->included);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(given_options_override_those_of_the_node),
        cmocka_unit_test(a_mistyped_retention_prunes_nothing),
        cmocka_unit_test(notes_expand_variables_and_escapes_once),
        cmocka_unit_test(selections_leave_out_the_guest_of_a_test_restore_but_not_its_clone),
        cmocka_unit_test(a_mount_point_is_included_unless_it_has_backup_0),
        cmocka_unit_test(data_without_a_backup_is_found),
        cmocka_unit_test(each_kind_of_disk_is_in_a_backup),
    };
    int failed = cmocka_run_group_tests(tests, NULL, NULL);
    atl_arena_done(&arena);
    return failed;
}
