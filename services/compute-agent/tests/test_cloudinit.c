/* Every tests/scenario/compute/cloudinit/NAME.conf becomes the files that NAME.txt records. */
#include "atl_test.h"

#include <crypt.h>

#include "core/vm/cloudinit.h"
#include "core/vm/config.h"

static const char *const cases[] = {
    "bare",    "configdrive",    "dhcp",         "hostile",  "keys",   "root",       "static",
    "windows", "windows_static", "windows_hash", "yescrypt", "manual", "opennebula", "opennebula_windows"};

static void every_case_gives_its_recorded_files(void **)
{
    for (size_t i = 0; i < ATL_COUNT(cases); i++) {
        char path[4096];
        ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
        ATL_BUF_AT_EXIT struct atl_buf text = {0};
        ATL_BUF_AT_EXIT struct atl_buf out = {0};
        struct compute_file file;
        struct compute_cloudinit ci;
        struct atl_error err = {0};
        const char *top = getenv("ATL_SOURCE_DIR");
        (void)snprintf(path, sizeof path, "%s/tests/scenario/compute/cloudinit/%s.conf",
                       top != NULL ? top : ".", cases[i]);
        assert_true(atl_test_read(path, &text));
        assert_atl_ok(compute_file_read(text.data, text.length, &arena, &file, &err), &err);
        const struct compute_cloudinit_info info = {.vmid = 100, .nameserver = "192.0.2.53"};
        compute_cloudinit_build(file.main->config, &info, &arena, &ci);
        atl_buf_printf(&out, "volume %s\n", ci.label);
        if (ci.warning != NULL)
            atl_buf_printf(&out, "warning %s\n", ci.warning);
        for (size_t k = 0; k < ci.count; k++)
            atl_buf_printf(&out, "=== %s\n%s", ci.files[k].path, ci.files[k].text);
        (void)snprintf(path, sizeof path, "tests/scenario/compute/cloudinit/%s.txt", cases[i]);
        atl_test_golden(path, out.data);
    }
}

static void the_properties_of_an_appliance_replace_the_generated_ones(void **)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    static const char settings[] = "citype: ovf\nname: web\n";
    struct compute_file file;
    struct compute_cloudinit ci;
    struct compute_cloudinit_info info = {.vmid = 100};
    info.custom[COMPUTE_CLOUDINIT_META] = "# a=b\r\nhostname = own\r\npassword=it's=<\"\r\n";
    assert_int_equal(compute_file_read(settings, strlen(settings), &arena, &file, NULL), ATL_OK);
    compute_cloudinit_build(file.main->config, &info, &arena, &ci);
    assert_string_equal(ci.files[0].path, "ovf-env.xml");
    assert_non_null(strstr(ci.files[0].text, "<Property oe:key=\"hostname\" oe:value=\"own\"/>"));
    assert_non_null(strstr(ci.files[0].text, "oe:key=\"password\" oe:value=\"it&apos;s=&lt;&quot;\"/>"));
    assert_non_null(strstr(ci.files[0].text, "oe:key=\"user-data\" oe:value=\"I2Nsb3VkLWNvbmZpZ"));
    assert_null(strstr(ci.files[0].text, "\"web\""));
    assert_null(strstr(ci.files[0].text, "# a"));
}

static void hashes_are_distinguished_from_passwords(void **)
{
    static struct crypt_data data;
    static const char *const kinds[] = {"$1$", "$2a$", "$2b$", "$2y$", "$5$", "$6$", "$7$", "$y$", "$gy$"};
    for (size_t i = 0; i < ATL_COUNT(kinds); i++) {
        char *hash = crypt_r("secret", crypt_gensalt(kinds[i], 0, NULL, 0), &data);
        assert_true(compute_is_password_hash(hash));
        hash[strlen(hash) - 1] = '\0';
        assert_false(compute_is_password_hash(hash));
    }
    assert_true(compute_is_password_hash(crypt_r("secret", "$6$rounds=1000$salt", &data)));
    assert_false(compute_is_password_hash("$5$ecret-word"));
    assert_false(compute_is_password_hash("$6$salt$hash"));
    assert_false(compute_is_password_hash("secret"));
    assert_false(compute_is_password_hash("$ecret"));
    assert_false(compute_is_password_hash(""));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(every_case_gives_its_recorded_files),
        cmocka_unit_test(the_properties_of_an_appliance_replace_the_generated_ones),
        cmocka_unit_test(hashes_are_distinguished_from_passwords),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
