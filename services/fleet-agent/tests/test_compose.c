/* Reads Compose files, and compares them with their containers. */
#include "atl_test.h"

#include "atoll/compose/v1/compose.msg.h"
#include "atoll/lxc/v1/lxc.msg.h"
#include "core/compose/changes.h"
#include "pure/base/array.h"

#define WEB "services:\n  web:\n    image: nginx\n"

static struct atl_arena arena;
static Atoll__Compose__V1__Source source;
static Atoll__Compose__V1__ApplyRequest request;
static struct fleet_project project;
static struct fleet_changes changes;
static struct atl_error error;

static int begin(void **)
{
    source = pb_compose_source();
    request = pb_compose_apply_request();
    request.source = &source;
    pb_compose_apply_request_set_folder(&request, "My Shop");
    changes = (struct fleet_changes){.project = &project, .may_change_node = true, .storage = "local"};
    return 0;
}

static int end(void **)
{
    atl_arena_done(&arena);
    return 0;
}

static enum atl_code plan(const char *file)
{
    pb_compose_source_set_file(&source, file);
    project = (struct fleet_project){.arena = &arena, .request = &request};
    changes.steps = (typeof(changes.steps)){};
    changes.preview = (struct atl_preview){};
    error = (struct atl_error){};
    return fleet_project_read(&project, &error) ?: fleet_changes_plan(&changes, &error);
}

/* Returns a setting that the last service gets, or "-". */
static const char *setting(const char *file, const char *name)
{
    if (plan(file) != ATL_OK)
        return error.text;
    return atl_map_get(&changes.steps.items[changes.steps.count - 1].settings, name) ?: "-";
}

/* Makes the containers of a file, whose volumes are named after their slots. */
static void launch(const char *file)
{
    assert_int_equal(plan(file), ATL_OK);
    for (size_t i = 0; i < changes.steps.count; i++) {
        Atoll__Lxc__V1__Config *config = changes.steps.items[i].config;
        config->oci = pb_lxc_oci_new(&arena);
        pb_lxc_oci_set_image(config->oci, changes.steps.items[i].service->image);
        for (size_t k = 0; k < config->n_mp; k++)
            if (config->mp[k]->value->volume[0] != '/')
                config->mp[k]->value->volume = atl_arena_format(&arena, "local:vm-100-disk-%zu", k);
        ATL_PUSH(&arena, &changes.containers,
                 (struct fleet_container){.vmid = 100 + (uint32_t)i, .config = config, .is_running = true});
    }
}

static void each_key_becomes_its_setting(void **)
{
    static const char *const cases[][3] = {
        {"container_name: my_web", "hostname", "my-web"},
        {"container_name: my_web", "aliases", "web,my_web"},
        {"hostname: shop", "hostname", "shop"},
        {"restart: unless-stopped", "onboot", "1"},
        {"restart: on-failure:5", "restart", "on-failure"},
        {"ports: [8080:80, '0.0.0.0:53:53/udp', {target: 22, published: '2222', host_ip: 127.0.0.1}]",
         "publish", "8080:80,53:53/udp,127.0.0.1:2222:22/tcp"},
        {"environment: {A: 1, B: , C: '$$x'}", "env", "A=1\\0C=$x"},
        {"environment: [A=b=c, UNSET]", "env", "A=b=c"},
        {"command: sh -c 'echo \"a  b\"' x\\ y", "command", "sh -c \"echo \\\"a  b\\\"\" \"x y\""},
        {"command: [a b, '']", "command", "\"a b\" \"\""},
        {"entrypoint: []\n    command: run", "entrypoint", "run"},
        {"healthcheck: {test: 'a,b || exit 1', interval: 1m30s, timeout: 500ms, retries: 5}", "healthcheck",
         "shell=0,command=/bin/sh -c \"a%2Cb || exit 1\",interval=90,timeout=1,retries=5"},
        {"healthcheck: {disable: true}", "healthcheck", "off"},
        {"user: '1000:100'", "user", "1000:100"},
        {"working_dir: /app", "workdir", "/app"},
        {"mem_limit: 1.5g", "memory", "1536"},
        {"deploy: {resources: {limits: {cpus: '0.5', memory: 64M}}}", "cpulimit", "0.5"},
        {"stop_grace_period: 2m", "stop-timeout", "120"},
        {"dns: [192.0.2.1, 192.0.2.2]", "nameserver", "192.0.2.1 192.0.2.2"},
        {"networks: {default: {aliases: [www]}}", "aliases", "www"},
        {"volumes: ['/etc/localtime:/etc/localtime:ro']", "timezone", "host"},
        {"volumes: ['./a//b/:/data/:ro,z']", "mp0", "local:8,mp=/data,ro=1"},
        {"volumes: [{type: bind, source: /srv, target: /srv}]", "mp0", "/srv,mp=/srv"},
        {"<<: [{user: a, working_dir: /a}, {user: b}]\n    working_dir: /own", "user", "a"},
        {"<<: {working_dir: /a}\n    working_dir: /own", "workdir", "/own"},
        {"labels: [a=b]\n    expose: [80]\n    cap_add: [NET_ADMIN]\n    privileged: false", "memory",
         "1024"},
    };
    for (size_t i = 0; i < ATL_COUNT(cases); i++)
        assert_string_equal(setting(atl_arena_format(&arena, WEB "    %s\n", cases[i][0]), cases[i][1]),
                            cases[i][2]);
    assert_string_equal(project.name, "myshop");
    assert_string_equal(changes.steps.items[0].service->image, "nginx:latest");
}

static void what_cannot_be_honoured_is_refused_with_its_line(void **)
{
    static const char *const cases[][2] = {
        {"privileged: true", "whole node"},
        {"network_mode: host", "own interface"},
        {"volumes: [/var/run/docker.sock:/s]", "no Docker"},
        {"cap_add: [sys_module]", "SYS_MODULE"},
        {"build: .", "builds no images"},
        {"imagee: x", "cannot honour"},
        {"image: again", "twice"},
        {"ports: [80]", "random"},
        {"ports: ['99999:80']", "publish"},
        {"volumes: [data:/data]", "does not declare"},
        {"volumes: ['./a:/a,size=1']", "no comma"},
        {"volumes: [./a:/a, ./b:/a]", "target"},
        {"depends_on: [web]", "circle"},
        {"depends_on: [db]", "no active service"},
        {"environment: ['A=${B:?set B}']", "needs a value: set B"},
        {"environment: ['A=${B']", "expected ${NAME}"},
        {"environment: ['A=x\\0B=y']", "\\0"},
        {"env_file: other.env", "missing"},
        {"command: a 'b", "quote"},
        {"user: *nowhere", "anchor"},
        {"user: !reset x", "tag"},
        {"mem_limit: lots", "size"},
    };
    for (size_t i = 0; i < ATL_COUNT(cases); i++) {
        assert_int_equal(plan(atl_arena_format(&arena, WEB "    %s\n", cases[i][0])), ATL_E_INVALID);
        if (strncmp(error.text, "line 4: ", strlen("line 4: ")) != 0 ||
            strstr(error.text, cases[i][1]) == NULL)
            fail_msg("%s: %s", cases[i][0], error.text);
    }
}

static void variables_follow_the_specification(void **)
{
    static const char *const cases[][2] = {{"$PLAIN ${PLAIN}x $ $1", "a b a bx $ $1"},
                                           {"${EMPTY:-d}${EMPTY-d}${NONE-e}", "de"},
                                           {"${NONE:-${PLAIN:-${NONE:?}}}", "a b"},
                                           {"${PLAIN:+yes}${EMPTY:+no}${EMPTY+set}", "yesset"},
                                           {"${NONE:-{a}}", "{a}"},
                                           {"$SINGLE", "$PLAIN # x"},
                                           {"$DOUBLE", "a b\t$x\"y"},
                                           {"$HASH", "#fff"},
                                           {"$SHELL_WINS", "shell"}};
    pb_compose_source_set_dotenv(
        &source, "\xEF\xBB\xBF# note\r\nexport PLAIN = a b # note\r\nEMPTY= # note\n\nSINGLE='$PLAIN # x'\n"
                 "DOUBLE=\"$PLAIN\\t\\$x\\\"y\" # note\nHASH=#fff\nSHELL_WINS=file");
    pb_compose_source_add_variable(&source, &arena, NULL, "SHELL_WINS=shell");
    for (size_t i = 0; i < ATL_COUNT(cases); i++)
        assert_string_equal(
            setting(atl_arena_format(&arena, WEB "    environment: {A: '%s'}\n", cases[i][0]), "env") +
                strlen("A="),
            cases[i][1]);
    assert_string_equal(
        setting(WEB "    env_file: ./.env\n    environment: [HASH=own]\n", "env"),
        "PLAIN=a b\\0EMPTY=\\0SINGLE=$PLAIN # x\\0DOUBLE=a b\t$x\"y\\0HASH=own\\0SHELL_WINS=file");
    pb_compose_source_set_dotenv(&source, "A=1\nB='open\n");
    assert_string_equal(setting(WEB, "env"), ".env, line 2: the closing quote is missing");
}

static void a_second_run_changes_only_the_difference(void **)
{
    static const char file[] = "services:\n  web: {image: nginx, user: www, depends_on: [db], volumes: "
                               "[./a:/a, ./b:/b]}\n  db: {image: redis}\n";
    launch(file);
    assert_string_equal(changes.steps.items[0].service->name, "db");
    assert_int_equal(plan(file), ATL_OK);
    assert_int_equal(changes.steps.items[0].settings.count + changes.steps.items[1].settings.count, 0);
    assert_int_equal(changes.preview.parts[ATL_PREVIEW_CHANGES].count, 0);

    assert_string_equal(setting("services:\n  web: {image: 'nginx:2', volumes: [./b:/a, ./c:/b]}\n", "mp1"),
                        "local:vm-100-disk-1,mp=/a");
    const struct fleet_service_step *step = &changes.steps.items[1];
    assert_null(changes.steps.items[0].service);
    assert_true(step->has_new_image);
    assert_string_equal(atl_list_to_text(&step->deleted, &arena), "mp0,startup,user");
    assert_string_equal(atl_map_get(&step->settings, "mp2"), "local:8,mp=/b,keepattrs=1");
    assert_non_null(strstr(setting("services:\n  renamed: {image: nginx, volumes: [./a:/a]}\n", "mp0"),
                           "are in container 101"));
}

static void a_missing_folder_needs_the_option_and_never_replaces_a_mount(void **)
{
    static const char file[] = WEB "    volumes: [/srv/a:/a, /srv/b:/b]\n";
    atl_list_add(&changes.missing_paths, "/srv/a", &arena);
    assert_non_null(strstr(setting(file, "mp0"), "line 4: volumes: the node lacks '/srv/a'"));
    pb_compose_apply_request_set_volumes_for_missing(&request, true);
    assert_string_equal(setting(file, "mp0"), "local:8,mp=/a");
    launch(file);
    changes.missing_paths = atl_list_from_text("/srv/b", &arena);
    assert_int_equal(plan(file), ATL_OK);
    assert_int_equal(changes.steps.items[0].settings.count + changes.steps.items[0].deleted.count, 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(each_key_becomes_its_setting, begin, end),
        cmocka_unit_test_setup_teardown(what_cannot_be_honoured_is_refused_with_its_line, begin, end),
        cmocka_unit_test_setup_teardown(variables_follow_the_specification, begin, end),
        cmocka_unit_test_setup_teardown(a_second_run_changes_only_the_difference, begin, end),
        cmocka_unit_test_setup_teardown(a_missing_folder_needs_the_option_and_never_replaces_a_mount, begin,
                                        end),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
