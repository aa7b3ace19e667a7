/*
 * Output formats of qm, pct and the other links. Scripts parse these columns. For the tables of atoll itself,
 * see core.h.
 */
#ifndef CLI_CORE_CLI_FORMS_H
#define CLI_CORE_CLI_FORMS_H

#include "pure/base/buf.h"
#include "pure/base/error.h"

enum cli_form {
    CLI_FORM_NONE, /* the table of atoll */
    CLI_FORM_QM_LIST,
    CLI_FORM_PCT_LIST,
    CLI_FORM_PVESM_STATUS,
    CLI_FORM_PVESM_LIST,
    CLI_FORM_PVEAM_AVAILABLE, /* "system          debian-13-standard_..." */
    CLI_FORM_PVEAM_LIST,
    CLI_FORM_PVECM_NODES,
    CLI_FORM_PVECM_STATUS,
    CLI_FORM_HA_STATUS, /* "lrm n1 (active, ...)" */
    CLI_FORM_KEYS,      /* "memory: 2048" */
    CLI_FORM_STATUS,    /* "status: running" */
    CLI_FORM_DETAILS,   /* the same with --verbose */
    CLI_FORM_PENDING,   /* "cur memory: 1024", "new memory: 2048", "del net1: ..." */
    CLI_FORM_PATH,      /* only the path */
    CLI_FORM_IMPORT,    /* import.c runs several calls and prints the result */
    CLI_FORM_EXEC,      /* exec.c waits for the program and prints the result */
    CLI_FORM_JSON,      /* indented JSON */
    CLI_FORM_AGENT,     /* the same, for the `result` of the guest agent */
    CLI_FORM_SNAPSHOTS, /* a tree */
    CLI_FORM_VERSION,   /* "pve-manager/9.0.0/ID (running kernel: ...)" */
    CLI_FORM_VERSIONS,  /* the same with --verbose */
    CLI_FORM_CHILDREN,  /* "Dr--d        100"; see children.h */
    CLI_FORM_OVF,       /* import_machine.c supplies the parameters of these two */
    CLI_FORM_MACHINE,
    CLI_FORM_WAIT, /* vm.c runs these two */
    CLI_FORM_MONITOR,
    CLI_FORM_PRUNE, /* these two have the table of atoll, and options in link.c */
    CLI_FORM_TOKEN,
    CLI_FORM_FACTORS, /* link.c chooses the method of these two */
    CLI_FORM_CERTIFICATES,
    CLI_FORM_TEXT,     /* a text as it is */
    CLI_FORM_TICKET,   /* only the ticket */
    CLI_FORM_PLUGINS,  /* "APIVER 1" */
    CLI_FORM_CREATED,  /* "successfully created 'VOLUME'" */
    CLI_FORM_SECTIONS, /* "vm:100", then indented settings */
    CLI_FORM_STORAGE,  /* nothing, unless the node has generated a key */
    CLI_FORM_KEYGEN,   /* calls no method */
};

/* Returns false if the answer is printed as the table of atoll. */
bool cli_form_has_text(enum cli_form form);

/*
 * Appends a value with its control characters as %XX. In free text, it also escapes % and :, and the bytes
 * beyond ASCII. Other values keep them: sshkeys is already encoded, and a volume id has a colon.
 */
void cli_form_escape(const char *value, bool is_free_text, struct atl_buf *out);

struct cli_table_options;

/*
 * Appends the JSON text of an answer's data in that form. A list that is wider than the terminal loses its
 * padding. Errors: ATL_E_INVALID not JSON; ATL_E_STATE pvecm without a cluster.
 */
enum atl_code cli_form_print(enum cli_form form, const char *json, const struct cli_table_options *options,
                             struct atl_buf *out, struct atl_error *err);

#endif
