/* Any bytes as a token, as claims, as the parts of a WebAuthn answer, as factors, as a directory's names, as
 * a guest and as the audit log.
 */
#include <string.h>

#include "atoll/access/v1/audit.msg.h"
#include "atoll/access/v1/realms.msg.h"
#include "core/identity/audit_search.h"
#include "core/identity/encoding.h"
#include "core/identity/factors.h"
#include "core/identity/guest_usage.h"
#include "core/identity/openid.h"
#include "core/identity/sync.h"
#include "core/identity/totp.h"
#include "core/identity/webauthn.h"
#include "identity/auth-helper/helper.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static const char domains[] = "openid: sso\n\tissuer-url https://i\n\tclient-id c\n\tautocreate 1\n"
                              "\tgroups-claim groups\n\tgroups-autocreate 1\n\nldap: corp\n";

/* Whatever a server names, user.cfg must read back with the same entries and without new rules. */
static void check_reads_back(const struct atl_acl *acl)
{
    struct atl_buf text ATL_BUF_AT_EXIT = {0};
    atl_acl_write(acl, &text);
    const struct atl_acl *again =
        atl_acl_parse(text.data != NULL ? text.data : "", text.length, acl->arena, NULL);
    atl_assert(again->rule_count == 0 && again->group_count == acl->group_count);
    atl_assert(again->user_count == acl->user_count);
    for (size_t i = 0; i < acl->user_count; i++)
        atl_assert(strcmp(again->users[i].id, acl->users[i].id) == 0 && again->users[i].keys[0] == '\0');
}

static void try_openid(char *text, const struct atl_objects *realms)
{
    static const uint8_t key[ATL_CSRF_KEY_SIZE] = {0};
    struct atl_arena *arena = realms->arena;
    const struct config_signer signer = {.key = key, .now = 1, .arena = arena};
    struct config_openid login = {.realm = "sso", .nonce = "n", .now = 1, .arena = arena};
    auto reply = pb_access_helper_reply();
    struct config_openid_account account;
    struct atl_acl *acl = atl_acl_parse("", 0, arena, NULL);
    atl_assert(!config_openid_resume(&signer, text, "https://a", &login));
    reply.claims = reply.userinfo = text;
    if (config_openid_read_account(&login, config_realms_find(realms, "sso")->settings->server, &reply,
                                   &account, NULL) == ATL_OK &&
        config_openid_apply(&account, realms, 1, acl))
        check_reads_back(acl);
    const char *key_set = strchr(text, '\n') != NULL ? strchr(text, '\n') : "";
    if (config_token_verify(atl_arena_strndup(arena, text, strcspn(text, "\n")), key_set, arena,
                            &reply.claims, NULL) == ATL_OK)
        atl_assert(reply.claims != NULL);
}

static void try_directory(char *text, const struct atl_objects *realms)
{
    struct atl_arena *arena = realms->arena;
    auto listing = pb_access_listing();
    auto options = pb_access_sync_options();
    pb_access_sync_options_set_scope(&options, "both");
    pb_access_sync_options_set_remove_vanished(&options, "acl;entry");
    for (char *name = strsep(&text, "|"); name != NULL && listing.n_user < 16; name = strsep(&text, "|")) {
        auto user = pb_access_listed_user_new(arena);
        auto group = pb_access_listed_group_new(arena);
        user->name = group->name = name;
        user->comment = user->email = text != NULL ? atl_arena_strdup(arena, text) : NULL;
        pb_access_listed_group_add_member(group, arena, NULL, (uint8_t)name[0] % 16);
        pb_access_listing_add_user(&listing, arena, NULL, user);
        pb_access_listing_add_group(&listing, arena, NULL, group);
    }
    const struct config_sync sync = {realms, config_realms_find(realms, "corp"), &options, &listing, 1};
    struct atl_acl *acl = atl_acl_parse("", 0, arena, NULL);
    (void)config_sync_apply(&sync, acl);
    check_reads_back(acl);
}

static void try_factors(char *text, char *encoded, struct atl_arena *arena)
{
    const struct config_ceremony ceremony = {.relying_party = "a.test", .challenge = "AA", .arena = arena};
    Atoll__Access__V1__StoredFactors *factors = config_factors_read(text, strlen(text), arena);
    auto request = pb_access_helper_request();
    const struct config_auth_job job = {
        .request = &request, .reply = pb_access_helper_reply_new(arena), .arena = arena};
    const char *wrapped = atl_arena_format(arena, "{\"response\":{\"clientDataJSON\":\"%s\"}}", encoded);
    uint64_t step = 0;
    (void)config_webauthn_get_options(&ceremony, factors);
    atl_assert(config_factors_answer(factors, &(struct config_answer){.text = "webauthn:"}, NULL) != ATL_OK);
    atl_assert(config_totp_check(text, "abcdef", 1, &step, NULL) != ATL_OK);
    if (config_webauthn_read(&ceremony, text, factors, &request.proof, NULL) != ATL_OK &&
        config_webauthn_read(&ceremony, wrapped, NULL, &request.proof, NULL) != ATL_OK)
        request.proof = pb_access_key_proof_new(arena);
    pb_access_key_proof_set_relying_party(request.proof, ceremony.relying_party);
    pb_access_key_proof_set_algorithm(request.proof, -7);
    request.proof->attestation = request.proof->authenticator_data = request.proof->signature = encoded;
    request.proof->client_data = request.proof->public_key = encoded;
    atl_assert(config_key_register(&job, NULL) != ATL_OK || job.reply->proof->public_key != NULL);
    atl_assert(config_key_verify(&job, NULL) != ATL_OK);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct atl_arena arena ATL_ARENA_AT_EXIT = {0};
    const struct atl_objects realms = config_realms_read(domains, sizeof domains - 1, &arena, NULL);
    char *text = atl_arena_strndup(&arena, (const char *)data, size);
    char *encoded = config_base64url(data, size, &arena);
    const struct atl_bytes decoded = config_base64url_decode(encoded, &arena);
    atl_assert(decoded.size == size && (size == 0 || memcmp(decoded.data, data, size) == 0));
    try_openid(text, &realms);
    try_factors(text, encoded, &arena);
    (void)config_guest_usage("nodes/a/lxc/100.conf", data, size, &arena);
    (void)config_guest_usage("nodes/a/qemu-server/100.conf", data, size, &arena);
    const Atoll__Access__V1__AuditQuery query = pb_access_audit_query();
    config_audit_search_text(&(struct config_audit_search){.query = &query, .arena = &arena}, text,
                             strlen(text));
    try_directory(text, &realms);
    return 0;
}
