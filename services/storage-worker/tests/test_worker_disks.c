/* The decisions about the node's disks. */
#include "atl_test.h"
#include "core/disks/inventory.h"
#include "core/disks/layout.h"
#include "core/disks/reports.h"
#include "pure/base/buf.h"
#include "pure/storage/smart.h"

static const char lsblk[] =
    "{\"blockdevices\":[{\"name\":\"/dev/sda\",\"kname\":\"/dev/sda\",\"type\":\"disk\","
    "\"size\":1073741824,\"pttype\":\"gpt\",\"children\":[{\"name\":\"/dev/sda1\","
    "\"kname\":\"/dev/sda1\",\"type\":\"part\",\"size\":1073741824,"
    "\"parttypename\":\"BIOS boot\"},{\"name\":\"/dev/sda2\",\"kname\":\"/dev/sda2\","
    "\"type\":\"part\",\"size\":1073741824,\"fstype\":\"LVM2_member\","
    "\"children\":[{\"name\":\"/dev/mapper/sys-root\",\"kname\":\"/dev/dm-0\","
    "\"type\":\"lvm\",\"size\":1073741824,\"mountpoint\":\"/\"}]},{\"name\":\"/dev/sda3\","
    "\"kname\":\"/dev/sda3\",\"type\":\"part\",\"size\":1073741824}]},"
    "{\"name\":\"/dev/sdb\",\"kname\":\"/dev/sdb\",\"type\":\"disk\",\"size\":1073741824,"
    "\"model\":\"Disk \",\"rota\":true},{\"name\":\"/dev/sdc\",\"kname\":\"/dev/sdc\","
    "\"type\":\"disk\",\"size\":1073741824,\"children\":[{\"name\":\"/dev/sdc1\","
    "\"kname\":\"/dev/sdc1\",\"type\":\"part\",\"size\":1073741824},"
    "{\"name\":\"/dev/mapper/mpatha\",\"kname\":\"/dev/dm-1\",\"type\":\"mpath\","
    "\"size\":1073741824}]},{\"name\":\"/dev/sdd\",\"kname\":\"/dev/sdd\","
    "\"type\":\"disk\",\"size\":1073741824,\"children\":[{\"name\":\"/dev/sdd1\","
    "\"kname\":\"/dev/sdd1\",\"type\":\"part\",\"size\":1073741824}]},"
    "{\"name\":\"/dev/sde\",\"kname\":\"/dev/sde\",\"type\":\"disk\",\"size\":1073741824,"
    "\"fstype\":\"LVM2_member\"},{\"name\":\"/dev/sdf\",\"kname\":\"/dev/sdf\","
    "\"type\":\"disk\",\"size\":1073741824,\"fstype\":\"LVM2_member\","
    "\"children\":[{\"name\":\"/dev/mapper/old-data\",\"kname\":\"/dev/dm-2\","
    "\"type\":\"lvm\",\"size\":1073741824,\"fstype\":\"xfs\",\"label\":\"old\"}]},"
    "{\"name\":\"/dev/sdg\",\"kname\":\"/dev/sdg\",\"type\":\"disk\",\"size\":1073741824,"
    "\"tran\":\"iscsi\"},{\"name\":\"/dev/zd0\",\"kname\":\"/dev/zd0\",\"type\":\"disk\","
    "\"size\":1073741824},{\"name\":\"/dev/loop0\",\"kname\":\"/dev/loop0\","
    "\"type\":\"loop\",\"size\":1073741824}]}";

static void assert_refusal(const Atoll__Disk__V1__DiskList *disks, const char *device, bool needs_empty,
                           const char *cause)
{
    struct atl_error error = {0};
    assert_int_equal(worker_disk_check(worker_disks_find(disks, device), needs_empty, &error),
                     ATL_E_CONFLICT);
    assert_non_null(strstr(error.text, cause));
}

static void a_disk_in_use_is_refused_with_its_user(void **)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    char pvs[] = "  /dev/sde|8|8|data|8|8|0\n  /dev/sdf|8|0|old|8|0|1\n  /dev/zd0|8|0|old|8|0|1\n";
    char data[] = "data";
    struct worker_disk_facts facts = {.lsblk = lsblk,
                                      .groups = worker_groups_read(pvs, &arena),
                                      .storage_groups = (char *const[]){data},
                                      .storage_group_count = 1};
    Atoll__Disk__V1__DiskList disks;
    worker_labels_add(&facts.users, "/dev/sdd", "guest 100 uses it as scsi1", &arena);
    worker_labels_add(&facts.links, "/dev/sdb", "/dev/disk/by-id/wwn-0x5", &arena);
    worker_labels_add(&facts.links, "/dev/sdb", "/dev/disk/by-id/xen-Disk_1", &arena);
    assert_int_equal(worker_disks_read(&facts, &arena, &disks, NULL), ATL_OK);
    assert_int_equal(disks.n_entry, 11);
    assert_refusal(&disks, "/dev/sda", false, "mounted at /");
    assert_refusal(&disks, "/dev/sda1", true, "BIOS boot");
    assert_refusal(&disks, "/dev/sdc", false, "multipath device /dev/mapper/mpatha");
    assert_refusal(&disks, "/dev/sdc1", false, "its whole disk");
    assert_refusal(&disks, "/dev/sdd1", false, "guest 100");
    assert_refusal(&disks, "/dev/sde", false, "'data' holds a storage");
    assert_refusal(&disks, "/dev/sdf", true, "LVM2_member");
    assert_int_equal(worker_disk_check(worker_disks_find(&disks, "/dev/sdf"), false, NULL), ATL_OK);
    assert_int_equal(worker_disk_check(worker_disks_find(&disks, "/dev/sda3"), true, NULL), ATL_OK);
    assert_string_equal(worker_disks_find(&disks, "/dev/sdf")->contents[1],
                        "/dev/mapper/old-data: xfs 'old', 1024 MiB");
    assert_string_equal(worker_disk_path(worker_disks_find(&disks, "/dev/sdb")),
                        "/dev/disk/by-id/xen-Disk_1");
}

static void a_disk_that_passes_can_have_warnings(void **)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    static const char ata[] =
        "{\"smart_status\":{\"passed\":true},\"temperature\":{\"current\":31},"
        "\"ata_smart_attributes\":{\"table\":[{\"id\":5,"
        "\"name\":\"Reallocated_Sector_Ct\",\"value\":99,\"raw\":{\"string\":\"12 (0 1)\"}},"
        "{\"id\":177,\"name\":\"Wear_Leveling_Count\",\"value\":7,"
        "\"raw\":{\"string\":\"2900\"}}]}}";
    const Atoll__Disk__V1__Smart *smart = atl_smart_read(ata, &arena);
    assert_string_equal(smart->health, "PASSED");
    assert_int_equal(smart->wearout, 7);
    assert_int_equal(smart->n_warnings, 2);
    assert_string_equal(smart->warnings[0], "reallocated sectors: 12");
    smart = atl_smart_read("{\"smart_status\":{\"passed\":false},\"nvme_smart_health_information_log\":{"
                           "\"percentage_used\":130}}",
                           &arena);
    assert_string_equal(smart->health, "FAILED");
    assert_true(smart->has_wearout && smart->wearout == 0);
    assert_string_equal(atl_smart_read("", &arena)->health, "UNKNOWN");
}

static void an_attribute_counts_by_its_name_and_the_model(void **)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    static const struct {
        const char *model, *name, *raw;
        int id, value;
        uint32_t life;
        size_t warnings;
    } rows[] = {{"WDC WDS500G2B0A", "Media_Wearout_Indicator", "0x021800500218", 230, 2, 98, 0},
                {"WDC WDS240G2G0A", "Media_Wearout_Indicator", "0x5f361e285f36", 230, 100, 5, 1},
                {"INTEL SSDSC2KB", "Media_Wearout_Indicator", "0", 233, 9, 9, 1},
                {"OCZ-VECTOR", "Host_Reads_GiB", "8123", 198, 100, 0, 0},
                {"ST4000", "Offline_Uncorrectable", "8", 198, 100, 0, 1},
                {"CT500MX500SSD1", "Current_Pending_ECC_Cnt", "1", 197, 100, 0, 0},
                {"CT500MX500SSD1", "Current_Pending_ECC_Cnt", "4", 197, 100, 0, 1},
                {"ST4000", "Current_Pending_Sector", "1", 197, 100, 0, 1}};
    for (size_t i = 0; i < ATL_COUNT(rows); i++) {
        const Atoll__Disk__V1__Smart *smart = atl_smart_read(
            atl_arena_format(&arena,
                             "{\"model_name\":\"%s\",\"ata_smart_attributes\":{\"table\":[{\"id\":%d,"
                             "\"name\":\"%s\",\"value\":%d,\"raw\":{\"string\":\"%s\"}}]}}",
                             rows[i].model, rows[i].id, rows[i].name, rows[i].value, rows[i].raw),
            &arena);
        assert_int_equal(smart->wearout, rows[i].life);
        assert_int_equal(smart->n_warnings, rows[i].warnings);
    }
}

static void the_status_of_a_pool_has_its_tree(void **)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    char report[] = "  pool: tank\n"
                    " state: DEGRADED\n"
                    "status: One or more devices is currently being resilvered.  The pool will\n"
                    "\tcontinue to function.\n"
                    "  scan: resilver in progress since Mon Jan  5 10:00:00 2026\n"
                    "\t1G resilvered, 12.50% done, 00:01:00 to go\n"
                    "config:\n"
                    "\n"
                    "\tNAME             STATE     READ WRITE CKSUM\n"
                    "\ttank             DEGRADED     0     0     0\n"
                    "\t  mirror-0       DEGRADED     0     0     0\n"
                    "\t    /dev/sdb1    ONLINE       0     0    17\n"
                    "\t    replacing-1  DEGRADED     0     0     0\n"
                    "\t      1234       UNAVAIL      0     0     0  was /dev/sdc1\n"
                    "\t      /dev/sdd1  ONLINE       0     0     0  (resilvering)\n"
                    "\tspares\n"
                    "\t  /dev/sde1      AVAIL\n"
                    "\n"
                    "errors: No known data errors\n"
                    "\n"
                    "  pool: two\n"
                    " state: ONLINE\n";
    char *rest = report;
    const Atoll__Disk__V1__PoolStatus *pool = worker_pool_status_read(&rest, &arena);
    assert_true(pool->has_progress && pool->progress > 0.124 && pool->progress < 0.126);
    assert_non_null(strstr(pool->status, "will continue"));
    assert_int_equal(pool->n_members, 8);
    assert_int_equal(pool->members[2]->cksum, 17);
    assert_true(pool->members[2]->leaf && !pool->members[3]->leaf && pool->members[4]->depth == 3);
    assert_string_equal(pool->members[4]->msg, "was /dev/sdc1");
    assert_string_equal(pool->members[7]->state, "AVAIL");
    assert_string_equal(worker_pool_status_read(&rest, &arena)->name, "two");
    assert_null(worker_pool_status_read(&rest, &arena));
}

/* Returns the words after the pool's name, or the error. Each letter is a disk. */
static const char *layout_of(const char *level, const char *letters, Atoll__Disk__V1__DraidConfig *draid,
                             struct atl_arena *arena)
{
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    auto job = pb_disk_job();
    struct atl_error error = {0};
    const char **argv = NULL;
    job.draid = draid;
    pb_disk_job_set_raidlevel(&job, level);
    for (; *letters != '\0'; letters++)
        pb_disk_job_add_devices(&job, arena, NULL, atl_arena_strndup(arena, letters, 1));
    if (worker_pool_command((const char *const[]){NULL}, &job, arena, &argv, &error) != ATL_OK)
        return atl_arena_strdup(arena, error.text);
    for (; *argv != NULL; argv++)
        atl_buf_printf(&text, "%s ", *argv);
    return atl_arena_strdup(arena, text.data);
}

static void a_level_needs_its_disks(void **)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    Atoll__Disk__V1__DraidConfig draid = {.data = 2, .spares = 1};
    assert_string_equal(layout_of("raid10", "abcd", NULL, &arena), "mirror a b mirror c d ");
    assert_string_equal(layout_of("draid2", "abcde", &draid, &arena), "draid2:2d:1s a b c d e ");
    assert_string_equal(layout_of("draid2", "abcd", &draid, &arena),
                        "devices: draid2 needs at least 5 disks");
    assert_string_equal(layout_of("raid10", "abcde", NULL, &arena),
                        "devices: raid10 needs an even number of disks");
    assert_string_equal(layout_of("single", "ab", NULL, &arena), "devices: single takes exactly one disk");
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(a_disk_in_use_is_refused_with_its_user),
                                       cmocka_unit_test(a_disk_that_passes_can_have_warnings),
                                       cmocka_unit_test(an_attribute_counts_by_its_name_and_the_model),
                                       cmocka_unit_test(the_status_of_a_pool_has_its_tree),
                                       cmocka_unit_test(a_level_needs_its_disks)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
