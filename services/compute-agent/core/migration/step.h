/* The steps of a VM's migration. Each is a message; migrate.proto describes them. */
#ifndef COMPUTE_CORE_MIGRATION_STEP_H
#define COMPUTE_CORE_MIGRATION_STEP_H

enum compute_move_step {
    COMPUTE_STEP_UNKNOWN, /* a newer node has sent it */
    COMPUTE_STEP_ASK,
    COMPUTE_STEP_FACTS,
    COMPUTE_STEP_OFFER,
    COMPUTE_STEP_PREPARE,
    COMPUTE_STEP_READY,
    COMPUTE_STEP_COMMIT,
    COMPUTE_STEP_OWNED,
    COMPUTE_STEP_COMMITTED,
    COMPUTE_STEP_REFUSED,
    COMPUTE_STEPS,
};

/* The texts are the values of MigrationMessage.kind, which nodes of all versions send. */
const char *compute_move_step_to_text(enum compute_move_step step);
enum compute_move_step compute_move_step_from_text(const char *text);

#endif
