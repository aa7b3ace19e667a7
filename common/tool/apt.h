/* Asks APT and dpkg about packages, and installs them. All functions block. */
#ifndef ATL_TOOL_APT_H
#define ATL_TOOL_APT_H

#include "tool/tool.h"

/* --- questions. Their answers are the programs' reports. Errors: see atl_tool_run(). --- */

enum atl_code atl_apt_simulate_upgrade(struct atl_arena *arena, char **ret_report, struct atl_error *err);
/* `packages` has NAME=VERSION, and ends with NULL. */
enum atl_code atl_apt_show(const char *const *packages, struct atl_arena *arena, char **ret_report,
                           struct atl_error *err);
/* `package` is NAME or NAME=VERSION. */
enum atl_code atl_apt_changelog(const char *package, struct atl_arena *arena, char **ret_report,
                                struct atl_error *err);
/* Gives one record for each package that dpkg knows. `format` is as in dpkg-query(1). */
enum atl_code atl_apt_list_installed(const char *format, struct atl_arena *arena, char **ret_report,
                                     struct atl_error *err);
/* Gives a line for each path of a package. Errors: ATL_E_STATE it is not installed. */
enum atl_code atl_apt_list_files(const char *package, struct atl_arena *arena, char **ret_report,
                                 struct atl_error *err);
/* Returns the version that APT would install, or "" if it offers none or fails. */
char *atl_apt_find_candidate(const char *package, struct atl_arena *arena);
/* Returns a line for each version that a source offers. The installed version alone gives an empty text. */
enum atl_code atl_apt_list_offers(const char *package, struct atl_arena *arena, char **ret_report,
                                  struct atl_error *err);

/* --- changes. Errors: ATL_E_STATE with APT's first error; ATL_E_CANCELLED; ATL_E_ABSENT; ATL_E_IO. --- */

/* A change waits so long for the locks of another APT. */
constexpr atl_ns ATL_APT_LOCK_TIMEOUT = 300 * ATL_SECOND;

struct atl_apt {
    atl_ns timeout;            /* of one run of apt-get */
    const atomic_bool *cancel; /* may be NULL; only atl_apt_update() obeys it, because dpkg must finish */
    int stdin_fd;              /* >0: stays open while apt-get runs, for example to hold a lock */
    void (*on_line)(const char *line, void *user);                   /* may be NULL */
    void (*on_progress)(double share, const char *step, void *user); /* may be NULL */
    void *user;
};

enum atl_apt_update_flags {
    ATL_APT_QUIET = 1,
    ATL_APT_STRICT = 2, /* a repository that does not answer is an error */
};
/* Downloads the lists of packages. */
enum atl_code atl_apt_update(const struct atl_apt *apt, unsigned int flags, struct atl_error *err);
/* Installs the missing ones of the packages, which end with NULL. It removes nothing, and restarts nothing.
 */
enum atl_code atl_apt_install(const struct atl_apt *apt, const char *const *packages, struct atl_error *err);
/*
 * Installs all updates, and keeps changed configuration files. `unit` names a transient unit for apt-get, or
 * is NULL.
 */
enum atl_code atl_apt_upgrade(const struct atl_apt *apt, const char *unit, struct atl_error *err);

/* The words of an upgrade that asks its questions on a terminal. */
extern const char *const atl_apt_interactive_upgrade[];

/* Passes one line of apt-get's output to the callbacks. Returns the message if it is an error, or NULL. */
const char *atl_apt_read_line(const struct atl_apt *apt, const char *line);

#endif
