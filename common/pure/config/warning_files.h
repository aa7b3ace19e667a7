/* Where the nodes keep their warnings in the tree. Each file is a packed atoll.cluster.v1.WarningList. */
#ifndef ATL_PURE_WARNING_FILES_H
#define ATL_PURE_WARNING_FILES_H

#define ATL_WARNINGS_FOLDER     ".state/compute/warnings/" /* with the name of a node, or the next name */
#define ATL_WARNINGS_OF_CLUSTER "@cluster"

/* This file is not in the tree, but below the state folder. It has the reason while the node has lost KVM. */
#define ATL_KVM_LOST_FILE "%s/compute-agent/kvm-lost"

#endif
