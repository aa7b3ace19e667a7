/*
 * Checks or changes a password through PAM.
 *
 *   atoll-pam-helper USER           stdin: the password
 *   atoll-pam-helper --change USER  stdin: the current password, a NUL, the new password
 *   atoll-pam-helper --digests      prints NAME:DIGEST for each account of /etc/shadow that has a password
 *
 * A change always needs the current password, so no caller can use this program to take over an account.
 *
 * PAM modules read /etc/shadow, and config-store is unprivileged. So this program is setuid root, and only
 * config-store's group may execute it.
 *
 * Exit codes: 0 correct or changed; 1 wrong password; 2 usage or PAM error; 3 not root; 4 the machine's rules
 * reject the new password.
 */
/* Security of pam-helper. User: root, through setuid. Outside input: names and passwords of logins. */
#include <security/pam_appl.h>
#include <shadow.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "pure/base/fnv.h"

constexpr int RIGHT = 0;
constexpr int WRONG = 1;
constexpr int FAILED = 2;
constexpr int NO_RIGHTS = 3;
constexpr int REFUSED = 4;
constexpr int INPUT_MAX = 512;
constexpr int USER_MAX = 64;

struct passwords {
    char input[INPUT_MAX]; /* holds both passwords */
    const char *current;
    const char *new_password; /* NULL: only check */
    bool is_changing;
};

static int answer_prompts(int count, const struct pam_message **messages, struct pam_response **ret_responses,
                          void *user)
{
    const struct passwords *passwords = user;
    if (count <= 0 || count > PAM_MAX_NUM_MSG)
        return PAM_CONV_ERR;
    struct pam_response *responses = calloc((size_t)count, sizeof *responses);
    if (responses == NULL)
        return PAM_BUF_ERR;
    for (int i = 0; i < count; i++) {
        if (messages[i]->msg_style != PAM_PROMPT_ECHO_OFF)
            continue;
        /* Without a locale, PAM prompts in English and calls the old password "current". */
        bool old = !passwords->is_changing || strcasestr(messages[i]->msg, "current") != NULL;
        responses[i].resp = strdup(old ? passwords->current : passwords->new_password); /* PAM frees it */
    }
    *ret_responses = responses;
    return PAM_SUCCESS;
}

/* Reads one password, or two separated by a NUL. */
static int read_passwords(struct passwords *passwords, bool two)
{
    size_t used = 0;
    for (;;) {
        ssize_t got = read(STDIN_FILENO, passwords->input + used, INPUT_MAX - 1 - used);
        if (got < 0)
            return -1;
        if (got == 0)
            break;
        used += (size_t)got;
        if (used == INPUT_MAX - 1)
            return -1;
    }
    passwords->input[used] = '\0';
    passwords->current = passwords->input;
    size_t length = strlen(passwords->current);
    if (!two)
        return length == used ? 0 : -1;
    if (length == used)
        return -1;
    passwords->new_password = passwords->input + length + 1;
    return passwords->new_password[0] != '\0' && length + 1 + strlen(passwords->new_password) == used ? 0
                                                                                                      : -1;
}

static int check_change(int rc)
{
    if (rc == PAM_SUCCESS)
        return RIGHT;
    if (rc == PAM_AUTHTOK_ERR || rc == PAM_PERM_DENIED || rc == PAM_TRY_AGAIN || rc == PAM_MAXTRIES)
        return REFUSED;
    return FAILED;
}

static int run_pam(const char *user, struct passwords *passwords)
{
    const struct pam_conv conversation = {.conv = answer_prompts, .appdata_ptr = passwords};
    pam_handle_t *pam = NULL;
    if (pam_start("atoll", user, &conversation, &pam) != PAM_SUCCESS)
        return FAILED;
    int rc = pam_authenticate(pam, PAM_SILENT | PAM_DISALLOW_NULL_AUTHTOK);
    if (rc == PAM_SUCCESS)
        rc = pam_acct_mgmt(pam, PAM_SILENT);
    int code = rc == PAM_SUCCESS ? RIGHT : WRONG;
    if (code == RIGHT && passwords->new_password != NULL) {
        passwords->is_changing = true;
        rc = pam_chauthtok(pam, PAM_SILENT);
        code = check_change(rc);
    }
    (void)pam_end(pam, rc); /* cannot change the result */
    return code;
}

/* A digest tells only whether the entry has changed. It hides the salt, so it cannot test a guessed password.
 */
static int print_digests(void)
{
    FILE *file = fopen("/etc/shadow", "re");
    if (file == NULL)
        return FAILED;
    for (const struct spwd *entry; (entry = fgetspent(file)) != NULL;) {
        if (entry->sp_pwdp == NULL || strchr("!*", entry->sp_pwdp[0]) != NULL)
            continue;
        (void)printf("%s:%08" PRIx32 "\n", entry->sp_namp,
                     atl_fnv32(ATL_FNV32_INIT, entry->sp_pwdp, strlen(entry->sp_pwdp)));
    }
    const bool is_whole = ferror(file) == 0;
    return fclose(file) == 0 && is_whole && fflush(stdout) == 0 ? RIGHT : FAILED;
}

/* LeakSanitizer traces its own process, which a setuid program may not: the exit code would be lost. */
const char *__asan_default_options(void);
const char *__asan_default_options(void)
{
    return "detect_leaks=0";
}

int main(int argc, char **argv)
{
    static struct passwords passwords;
    bool change = argc == 3 && strcmp(argv[1], "--change") == 0;
    const char *user = argv[argc - 1];
    if (argc == 2 && strcmp(user, "--digests") == 0)
        return geteuid() == 0 ? print_digests() : NO_RIGHTS;
    if ((argc != 2 && !change) || user[0] == '\0' || user[0] == '-' || strlen(user) > USER_MAX)
        return FAILED;
    if (geteuid() != 0)
        return NO_RIGHTS;
    if (clearenv() != 0 || read_passwords(&passwords, change) != 0)
        return FAILED;
    int code = run_pam(user, &passwords);
    explicit_bzero(&passwords, sizeof passwords);
    return code;
}
