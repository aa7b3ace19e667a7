/* Tells Debian's repositories from those of others, and adds a component. */
#include "atl_test.h"

#include "core/sources.h"

static struct node_sources parse(const char *text, bool is_deb822, struct atl_arena *arena)
{
    struct node_sources sources;
    struct atl_error err = {0};
    assert_atl_ok(node_parse_sources(text, is_deb822, arena, &sources, &err), &err);
    return sources;
}

static void the_origin_decides_and_else_the_address(void **)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    static const struct {
        const char *uri, *release;
        bool is_debian;
    } rows[] = {{"http://deb.debian.org/debian", "", true},
                {"http://security.debian.org/", "", true},
                {"http://mirror.test/debian/", "", true},
                {"mirror+file:///etc/apt/mirrors/debian.list", "", true},
                {"https://download.docker.com/linux/debian", "", false},
                {"http://download.proxmox.com/debian/pve", "", false},
                {"https://download.ceph.com/debian-reef", "", false},
                {"http://mirror.test/pub/os", "Hash: SHA256\n\nOrigin: Debian\n", true},
                {"http://vendor.test/debian", "Origin: Debian tools of a vendor\n", false}};
    for (size_t i = 0; i < ATL_COUNT(rows); i++) {
        const struct node_sources sources =
            parse(atl_arena_format(&arena, "deb %s trixie main", rows[i].uri), false, &arena);
        if (node_is_debian_source(sources.entries[0].repository, rows[i].release) != rows[i].is_debian)
            fail_msg("%s", rows[i].uri);
    }
    const struct node_sources sources =
        parse("deb http://me:pw@mirror.test:81/a_b/ trixie main", false, &arena);
    assert_string_equal(node_list_prefix(sources.entries[0].repository, "trixie", &arena),
                        "mirror.test:81_a%5fb_dists_trixie_");
}

static void a_component_is_added_before_the_comment(void **)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct node_sources sources = parse("# top\ndeb http://a/debian trixie main  # ours\n", false, &arena);
    assert_string_equal(node_add_component(&sources, 0, "contrib", &arena),
                        "# top\ndeb http://a/debian trixie main contrib  # ours\n");
    sources = parse("Types: deb\nComponents: main\nURIs: http://a/debian\nSuites: trixie\n", true, &arena);
    assert_string_equal(node_add_component(&sources, 0, "contrib", &arena),
                        "Types: deb\nComponents: main contrib\nURIs: http://a/debian\nSuites: trixie\n");
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(the_origin_decides_and_else_the_address),
                                       cmocka_unit_test(a_component_is_added_before_the_comment)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
