/* Files of the tree as people write them, and parameters as clients send them. */
#include "atl_test.h"

#include "atoll/lxc/v1/lxc.atl.h"
#include "atoll/qemu/v1/qemu.atl.h"
#include "pure/codec/codec.h"
#include "pure/config/files.h"
#include "pure/formats/ssh_keys.h"
#include "pure/formats/url.h"
#include "pure/guest/tags.h"

#define VM "nodes/a/qemu-server/100.conf"
#define CT "nodes/a/lxc/100.conf"

static struct atl_arena arena;
static const struct atl_message *const config = &atl_msg_qemu_v1_Config;

/* plain: the effective settings. warned: "LINE:WORD " for each warning. */
static void expect(const char *path, const char *text, const char *plain, const char *warned)
{
    struct atl_warnings warnings = {.arena = &arena, .file = path};
    const char *found = "";
    atl_file_check(path, text, strlen(text), &warnings);
    for (size_t i = 0; i < warnings.count; i++) {
        found = atl_arena_format(&arena, "%s%u:%s ", found, warnings.items[i].line, warnings.items[i].word);
        assert_null(strstr(warnings.items[i].text, "hunter2"));
    }
    ATL_FREE_AT_EXIT char *read = atl_file_plain(path, text, strlen(text));
    assert_string_equal(read, plain);
    assert_string_equal(found, warned);
}

static void unambiguous_spellings_are_accepted(void **)
{
    expect(VM,
           "\xef\xbb\xbf"
           "Cores = 2 # two\r\nmemory : 2G\r\nname \"web\"\rOSTYPE=L26",
           "cores: 2\nmemory: 2048\nname: web\nostype: l26\n", "");
    expect(VM,
           "cpu: host # fast\nnet0: VirtIO=BC:24:11:00:00:01, Bridge = vmbr0\nscsi0: aa:b,size=32 "
           "GB\nstartup: order=1, up=3",
           "cpu: host\nnet0: virtio=BC:24:11:00:00:01,bridge=vmbr0\nscsi0: aa:b,size=32G\nstartup: "
           "order=1,up=3\n",
           "");
    expect(CT, "swap=1.5g\nlxc.cap.drop = x\n[ pve:Pending ] # soon\ndelete: cores",
           "swap: 1536\n\n[pve:pending]\n", "");
    expect("datacenter.cfg", "Max-Workers=4\nha: Shutdown_Policy = MIGRATE # x",
           "ha: shutdown_policy=migrate\nmax_workers: 4\n", "");
    expect(
        "storage.cfg",
        "DIR : one # a\npath: /A\n Content = Images, ISO\n shared # b\n\n  dir: two\n  path /b # c\nrbd: far",
        "dir: one\n\tcontent images,iso\n\tpath /A\n\tshared 1\n\ndir: two\n\tpath /b\n\nrbd: far\n", "");
    expect("ha/resources.cfg", "vm 100\n state = Stopped\n comment = x",
           "vm: 100\n\tstate stopped\n\tcomment x\n", "");
}

static void an_unclear_line_is_reported_with_its_number_and_word(void **)
{
    expect(VM, "mmeory: 1024\ncores: 0\nostype: linux\nmemory: 2,048\nonboot: 1\nOnboot: 0\nname of it",
           "onboot: 1\n", "1:mmeory 2:cores 3:ostype 4:memory 6:Onboot 7:name ");
    expect(VM, "[old\ncores: 2\n[old]", "[old]\ncores: 2\n\n[old]\n", "1:[old 3:old ");
    expect(VM, "cipasword: hunter2\ncipassword hunter2\ncipassword: a\ncipassword: hunter2",
           "cipassword: a\n", "1:cipasword 2:cipassword 4:cipassword ");
    expect("datacenter.cfg", "next-id: lower=5\nhttp_proxy: ftp://me:hunter2@proxy", "",
           "1:next-id 2:http_proxy ");
    expect("ha/rules.cfg", "node-affinity: near\n resources vm:100",
           "node-affinity: near\n\tresources vm:100\n", "1:near ");
    expect("datacenter.cfg", "[main]\nkeyboard: de", "", "1:main ");
    expect("storage.cfg", "dri: one\n shared =\n\ndir: two\n", "dri: one\n\ndir: two\n",
           "2:shared 1:dri 4:two ");
}

static void a_typing_error_removes_no_protection(void **)
{
    expect("storage.cfg", "dir: one\n path /a\n nodes n1,n_2\ndir: my pool\n shared 1\n",
           "dir: one\n\tnodes n1,n_2\n\tpath /a\n", "3:nodes 4:dir 5:shared ");
    expect(VM, "lock: other\nscsi0: aa:b,ssd=2\n", "lock: other\nscsi0: aa:b,ssd=2\n", "1:lock 2:scsi0 ");
}

static void values_that_came_through_the_api_stay_whole(void **)
{
    const char *guest =
        "cipassword: \"hunter2\"\nide2: aa:iso/b #2.iso,media=cdrom\nname: Web\ntags: Web,db db\n";
    expect(VM, guest, guest, "1:cipassword 2:ide2 ");
    expect("ha/resources.cfg", "vm: 100\n\tcomment = Rack #4 =\n", "vm: 100\n\tcomment: = Rack #4 =\n", "");
}

static ProtobufCMessage *from_json(const char *json)
{
    struct atl_param *params = NULL;
    size_t count = 0;
    ProtobufCMessage *message = NULL;
    assert_int_equal(atl_json_params(json, strlen(json), &arena, &params, &count, NULL), ATL_OK);
    bool valid = atl_params_decode(config, params, count, &arena, &message, NULL) == ATL_OK &&
                 atl_validate(config, message, NULL) == ATL_OK;
    return valid ? message : NULL;
}

static void a_rewrite_keeps_lines_and_comments_until_their_setting_changes(void **)
{
    const char *text =
        "cores: many\nsockets: few\nonboot: 1\nonboot: 0\nmemory: 2G # db\nname: a # old\nfuture: 1\n";
    struct atl_section *sections = NULL;
    size_t count = 0;
    ATL_BUF_AT_EXIT struct atl_buf out = {0};
    assert_int_equal(atl_guest_decode(config, text, strlen(text), &arena, &sections, &count, NULL), ATL_OK);
    atl_message_merge(config, sections->message, from_json("{\"cores\":4,\"name\":\"b\"}"), &arena);
    assert_true(atl_message_clear(config, sections->message, "onboot"));
    atl_guest_encode(config, sections, count, &out);
    assert_string_equal(out.data, "cores: 4\nmemory: 2G # db\nname: b\nsockets: few\nfuture: 1\n");
}

static void lists_are_joined_and_properties_keep_their_keys(void **)
{
    ATL_BUF_AT_EXIT struct atl_buf out = {0};
    atl_json_encode(config,
                    from_json("{\"tags\":[\"b\",\"a\"],\"nameserver\":[],\"agent\":\"type=isa,enabled=on\","
                              "\"cipassword\":\"x\"}"),
                    &out, NULL);
    assert_string_equal(out.data, "{\"agent\":\"type=isa,enabled=1\",\"nameserver\":\"\",\"tags\":\"b,a\"}");
    assert_null(from_json("{\"name\":[\"a\",\"b\"]}"));
    assert_true(atl_setting_same(config, "agent", "type=isa,enabled=1", "1,type=isa"));
    assert_false(atl_setting_same(config, "agent", "enabled=1", "0"));
}

static void a_volume_id_cannot_leave_its_storage(void **)
{
    assert_null(from_json("{\"scsi0\":\"local:/etc/shadow\"}"));
    assert_null(from_json("{\"scsi0\":\"local:100/../x\"}"));
    assert_non_null(from_json("{\"scsi0\":\"local:100/a..raw\"}"));
}

static void pending_values_have_the_type_of_their_setting(void **)
{
    const struct atl_message *const tables[] = {&atl_msg_qemu_v1_GetPendingReply,
                                                &atl_msg_lxc_v1_GetPendingReply};
    const char *json = "[{\"key\":\"cores\",\"value\":1,\"pending\":2},{\"key\":\"onboot\",\"value\":0},{"
                       "\"key\":\"tags\",\"value\":\"7\"}]";
    for (size_t i = 0; i < ATL_COUNT(tables); i++) {
        ATL_BUF_AT_EXIT struct atl_buf out = {0};
        ProtobufCMessage *reply = NULL;
        assert_int_equal(atl_json_decode(tables[i], json, strlen(json), &arena, &reply, NULL), ATL_OK);
        atl_json_encode(tables[i], reply, &out, NULL);
        assert_string_equal(out.data, json);
    }
}

static void tags_follow_the_style_of_the_datacenter(void **)
{
    assert_string_equal(atl_tags_normalize(";Web,db db;", NULL, &arena), "db;web");
    assert_string_equal(atl_tags_normalize("b;A;a;b", "case-sensitive=1,ordering=config", &arena), "b;A;a");
}

static void only_public_keys_are_keys(void **)
{
    struct atl_error err;
    assert_int_equal(atl_ssh_keys_check("k", "%23me%0Ano-pty%20ssh-ed25519%20AAAA%20a%0D%0A", true, &err),
                     ATL_OK);
    assert_int_equal(atl_ssh_keys_check("k", "k1.pub", true, &err), ATL_E_INVALID);
    assert_int_equal(atl_ssh_keys_check("k", "ssh-rsa AAAA\nBBBB me", false, &err), ATL_E_INVALID);
    assert_non_null(strstr(err.text, "line 2: 'BBBB'"));
}

static void the_options_decide_which_tags_a_user_may_set(void **)
{
    static const struct {
        const char *options;
        const char *allowed; /* of "new", "old" (it exists), "listed" and "Boss" */
    } rows[] = {
        {"", "new;old;listed;Boss"},
        {"registered-tags: x;boss\n", "new;old;listed"},
        {"registered-tags: x, boss\n", "new;old;listed"},
        {"user-tag-access: user-allow=existing,user-allow-list=x;listed\n", "old;listed"},
        {"user-tag-access: user-allow=list,user-allow-list=listed;boss\nregistered-tags: boss\n", "listed"},
        {"user-tag-access: user-allow=none,user-allow-list=listed\n", ""},
        {"user-tag-access: user-allow=some\n", ""},
    };
    static const char *const tags[] = {"new", "old", "listed", "Boss"};
    for (size_t i = 0; i < ATL_COUNT(rows); i++) {
        const struct atl_tag_policy policy =
            atl_tag_policy_read(rows[i].options, strlen(rows[i].options), &arena);
        for (size_t k = 0; k < ATL_COUNT(tags); k++)
            if (atl_tag_policy_allows(&policy, tags[k], k == 1) != atl_tags_have(rows[i].allowed, tags[k]))
                fail_msg("tag %s with %s", tags[k], rows[i].options);
    }
    assert_string_equal(atl_tags_changed("Web;db", "web,mail", &arena), "mail;db");
    assert_string_equal(atl_tags_changed("db", NULL, &arena), "db");
}

static void a_url_loses_only_its_password(void **)
{
    static const char *const rows[][2] = {
        {"https://ann:s3cret@host:8443/a@b.iso", "https://ann:***@host:8443/a@b.iso"},
        {"http://ann:p@ss@host", "http://ann:***@host"},
        {"http://ann:a/b#c@host/", "http://ann:***@host/"},
        {"https://token@host/", "https://***@host/"},
        {"https://token:@host/", "https://***@host/"},
        {"https://host:8443/a@b.iso", "https://host:8443/a@b.iso"},
        {"https://[fd00::1]/?to=a@b", "https://[fd00::1]/?to=a@b"},
        {"SHA256SUMS", "SHA256SUMS"},
    };
    for (size_t i = 0; i < ATL_COUNT(rows); i++)
        assert_string_equal(atl_url_mask_password(rows[i][0], &arena), rows[i][1]);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(unambiguous_spellings_are_accepted),
        cmocka_unit_test(an_unclear_line_is_reported_with_its_number_and_word),
        cmocka_unit_test(a_typing_error_removes_no_protection),
        cmocka_unit_test(values_that_came_through_the_api_stay_whole),
        cmocka_unit_test(a_rewrite_keeps_lines_and_comments_until_their_setting_changes),
        cmocka_unit_test(lists_are_joined_and_properties_keep_their_keys),
        cmocka_unit_test(a_volume_id_cannot_leave_its_storage),
        cmocka_unit_test(pending_values_have_the_type_of_their_setting),
        cmocka_unit_test(tags_follow_the_style_of_the_datacenter),
        cmocka_unit_test(only_public_keys_are_keys),
        cmocka_unit_test(the_options_decide_which_tags_a_user_may_set),
        cmocka_unit_test(a_url_loses_only_its_password),
    };
    int failed = cmocka_run_group_tests(tests, NULL, NULL);
    atl_arena_done(&arena);
    return failed;
}
