/* The methods of atoll.task.v1.Tasks: tasks of all agents of this node, from their spool folders. */
#ifndef COMPUTE_NODE_RPC_TASKS_H
#define COMPUTE_NODE_RPC_TASKS_H

#include "compute.h"

void compute_task_rpc_serve(struct compute_agent *compute);
/* Pushes the node's status, and then answers a request of Tasks.GetStatus. */
void compute_task_answer_status(struct compute_agent *compute, struct atl_request *request,
                                const ProtobufCMessage *input);

#endif
