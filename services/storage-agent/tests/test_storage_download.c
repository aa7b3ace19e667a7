/* The decisions and readers of downloads. */
#include "atl_test.h"

#include "atoll/image/v1/catalogue.msg.h"
#include "core/images/address.h"
#include "core/images/catalogue.h"
#include "core/images/published.h"
#include "core/images/registry.h"
#include "core/images/templates.h"
#include "core/images/url.h"
#include "images/catalogue_text.h"

#define HEX       "0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef"
#define OTHER_HEX "ffff456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef"

static void only_public_addresses_are_allowed_by_default(void **)
{
    static const char *const internal[] = {"127.0.0.1",
                                           "127.255.0.9",
                                           "0.0.0.0",
                                           "::",
                                           "::1",
                                           "::ffff:10.0.0.1",
                                           "169.254.0.1",
                                           "fe80::1",
                                           "172.31.0.1",
                                           "192.168.1.1",
                                           "100.64.0.1",
                                           "fd00::1",
                                           "224.0.0.1",
                                           "255.255.255.255",
                                           "ff02::1",
                                           "::127.0.0.1",
                                           "64:ff9b::a00:1",
                                           "2002:7f00:1::",
                                           "not an address"};
    static const char *const public[] = {"192.0.2.1", "172.32.0.1", "100.128.0.1", "2001:db8::1",
                                         "64:ff9b::c000:201"};
    for (size_t i = 0; i < ATL_COUNT(internal); i++)
        assert_int_equal(storage_address_check(internal[i], false, NULL, NULL), ATL_E_DENIED);
    for (size_t i = 0; i < ATL_COUNT(public); i++) {
        assert_int_equal(storage_address_check(public[i], false, NULL, NULL), ATL_OK);
        assert_int_equal(storage_address_check(public[i], true, NULL, NULL), ATL_E_DENIED);
    }
}

static void the_option_allows_no_more_than_it_names(void **)
{
    static const struct {
        const char *address;
        const char *allow;
        bool is_allowed;
    } cases[] = {{"10.1.2.3", "10.1.2.0/23", true},    {"10.1.4.3", "10.1.2.0/23", false},
                 {"10.1.2.3", "::1, 10.1.2.3", true},  {"10.1.2.30", "10.1.2.3", false},
                 {"fd00::5", "private", true},         {"127.0.0.1", "private", false},
                 {"169.254.0.1", "private", false},    {"fd00::5", "0.0.0.0/0", false},
                 {"10.0.0.1", "10.0.0.0/33,,", false}, {"::ffff:10.0.0.1", "10.0.0.0/8", true}};
    for (size_t i = 0; i < ATL_COUNT(cases); i++)
        assert_int_equal(storage_address_check(cases[i].address, false, cases[i].allow, NULL) == ATL_OK,
                         cases[i].is_allowed);
}

static void every_form_of_checksum_file_is_read(void **)
{
    static const char *const found[] = {OTHER_HEX "  a.img.sig\n" HEX "  a.img\n", HEX " *a.img\r\n",
                                        "\xef\xbb\xbf" HEX "\t./x/a.img",
                                        "# a.img: 5 bytes\nSHA3-256 (a.img) = " OTHER_HEX
                                        "\nSHA256 (a.img) = " HEX "\n-----BEGIN PGP SIGNATURE-----\n",
                                        "0123456789ABCDEF0123456789ABCDEF0123456789ABCDEF0123456789ABCDEF\n"};
    static const char *const refused[] = {"", HEX "  b.img\n", HEX "\n" OTHER_HEX "\n", "0123  a.img\n",
                                          HEX "  x/a.img\n" OTHER_HEX "  y/a.img\n"};
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const char *sum = NULL;
    for (size_t i = 0; i < ATL_COUNT(found); i++) {
        assert_int_equal(
            storage_checksum_find(found[i], strlen(found[i]), "a.img", false, &arena, &sum, NULL), ATL_OK);
        assert_string_equal(sum, HEX);
    }
    for (size_t i = 0; i < ATL_COUNT(refused); i++)
        assert_int_equal(
            storage_checksum_find(refused[i], strlen(refused[i]), "a.img", false, &arena, &sum, NULL),
            ATL_E_INVALID);
    assert_int_equal(storage_checksum_find(refused[1], strlen(refused[1]), "a.img", true, &arena, &sum, NULL),
                     ATL_OK);
    assert_int_equal(storage_checksum_find(refused[2], strlen(refused[2]), "a.img", true, &arena, &sum, NULL),
                     ATL_E_INVALID);
}

#define PRODUCT(key, alias)                                                                                  \
    "\"" key "\":{\"aliases\":\"" alias                                                                      \
    "\",\"versions\":{\"1\":{\"items\":{\"r\":{\"ftype\":\"root.tar.xz\","                                   \
    "\"path\":\"a\",\"size\":1,\"sha256\":\"" HEX "\"}}}}}"

static void templates_have_variants_and_testing_is_not_standard(void **)
{
    static const char text[] =
        "{\"products\":{" PRODUCT("debian:forky:amd64:default", "debian/14") "," PRODUCT(
            "debian:trixie:amd64:default",
            "debian/13") "," PRODUCT("gentoo:current:amd64:openrc",
                                     "") "," PRODUCT("gentoo:current:amd64:cloud", "") "}}";
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    Atoll__Image__V1__Index *index = NULL;
    assert_int_equal(storage_streams_read(text, strlen(text), &arena, &index, NULL), ATL_OK);
    assert_int_equal(index->n_entry, 3);
    assert_string_equal(index->entry[0]->package, "debian-13-standard");
    assert_string_equal(index->entry[1]->package, "debian-14-default");
    assert_string_equal(index->entry[2]->package, "gentoo-openrc-default");
}

static void names_and_logs_take_only_the_harmless_part(void **)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    assert_string_equal(storage_url_public("https://ann:p@ss@host:1/a@b?key=1#c", &arena),
                        "https://host:1/a@b");
    assert_string_equal(
        storage_download_name("attachment; filename=a; filename*=UTF-8''%2e%2e%2fb%20c", "", &arena), "b c");
    assert_string_equal(storage_download_name("inline; filename=\"a;\\\"b\"", "", &arena), "a;\"b");
    assert_null(storage_download_name(NULL, "https://host?a/b", &arena));
}

static void references_get_their_registry(void **)
{
    static const char *const cases[][3] = {
        {"nginx", "registry-1.docker.io library/nginx", "nginx_latest.tar"},
        {"docker.io/ann/app:1.0", "registry-1.docker.io ann/app", "ann_app_1.0.tar"},
        {"localhost/a@sha256:" HEX, "localhost a", "localhost_a_sha256-0123456789ab.tar"},
        {"host:5000/a/b:c", "host:5000 a/b", "host_5000_a_b_c.tar"}};
    static const char *const refused[] = {
        "", "a/../b", "A", "a:", "a:b/c:d:e", "a@sha256:0", "a?b.c/d", "https://a.b/c"};
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct storage_reference reference;
    for (size_t i = 0; i < ATL_COUNT(cases); i++) {
        assert_int_equal(storage_reference_parse(cases[i][0], NULL, &arena, &reference, NULL), ATL_OK);
        assert_string_equal(atl_arena_format(&arena, "%s %s", reference.host, reference.name), cases[i][1]);
        assert_string_equal(storage_reference_file(&reference, "amd64", &arena), cases[i][2]);
    }
    for (size_t i = 0; i < ATL_COUNT(refused); i++)
        assert_int_equal(storage_reference_parse(refused[i], NULL, &arena, &reference, NULL), ATL_E_INVALID);
}

static void each_built_in_image_has_tls_and_a_checksum(void **)
{
    static const char *const names[] = {"debian", "ubuntu",   "fedora", "rocky",
                                        "alma",   "opensuse", "alpine", "arch"};
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct storage_catalogue catalogue = {.arena = &arena};
    struct atl_errors errors = {0};
    struct atl_section *sections = NULL;
    size_t count = 0;
    assert_int_equal(atl_sections_decode(&atl_msg_image_v1_Source, "type", "id", storage_catalogue_text,
                                         strlen(storage_catalogue_text), &arena, &sections, &count, &errors),
                     ATL_OK);
    assert_int_equal(errors.count, 0);
    assert_int_equal(storage_sources_read(storage_catalogue_text, "", 0, &arena, &catalogue.sources, NULL),
                     ATL_OK);
    for (size_t i = 0; i < catalogue.sources.count; i++) {
        const Atoll__Image__V1__SourceRow *source = catalogue.sources.rows[i];
        assert_int_equal(strncmp(source->settings->url, "https://", 8), 0);
        assert_true(strcmp(source->type, "vm") != 0 ||
                    (source->settings->checksums != NULL && source->settings->user != NULL));
    }
    for (size_t i = 0; i < ATL_COUNT(names); i++)
        assert_non_null(storage_catalogue_find(&catalogue, "vm", names[i]).source);
    assert_string_equal(storage_catalogue_find(&catalogue, "vm", "Debian").name, "debian-13");
}

static void the_password_of_a_source_is_kept_apart_and_stays_with_its_address(void **)
{
    static const char old[] =
        "iso: old\n\turl https://ann:first@a/x.iso\n\tchecksums https://ann:second@a/SUMS\n";
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct storage_source_files files = {0};
    struct storage_sources sources;
    auto request = pb_image_update_source_request();
    pb_image_update_source_request_set_id(&request, "old");
    assert_int_equal(storage_sources_read("", old, strlen(old), &arena, &sources, NULL), ATL_OK);
    struct atl_change change = {
        .verb = ATL_PUT, .table = &atl_msg_image_v1_UpdateSourceRequest, .input = &request.base};
    assert_int_equal(storage_sources_change(&sources, &change, &files, NULL), ATL_OK);
    assert_null(strstr(files.sources.data, "first"));
    assert_null(strstr(files.sources.data, "second"));

    *(strstr(files.sources.data, "@a/SUMS") + 1) = 'b';
    assert_int_equal(
        storage_sources_read("", files.sources.data, files.sources.length, &arena, &sources, NULL), ATL_OK);
    storage_sources_add_passwords(&sources, files.passwords.data, &arena);
    assert_string_equal(sources.rows[0]->settings->url, "https://ann:first@a/x.iso");
    assert_string_equal(sources.rows[0]->settings->checksums, "https://ann:***@b/SUMS");
    atl_buf_done(&files.sources);
    atl_buf_done(&files.passwords);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_public_addresses_are_allowed_by_default),
        cmocka_unit_test(the_option_allows_no_more_than_it_names),
        cmocka_unit_test(every_form_of_checksum_file_is_read),
        cmocka_unit_test(templates_have_variants_and_testing_is_not_standard),
        cmocka_unit_test(names_and_logs_take_only_the_harmless_part),
        cmocka_unit_test(references_get_their_registry),
        cmocka_unit_test(each_built_in_image_has_tls_and_a_checksum),
        cmocka_unit_test(the_password_of_a_source_is_kept_apart_and_stays_with_its_address),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
