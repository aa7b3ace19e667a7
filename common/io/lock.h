/*
 * Locks on whole files, with flock(2). A lock belongs to the open file. It ends when the last descriptor of
 * that file is closed, also by a crash, and a child that inherits the descriptor keeps it.
 */
#ifndef ATL_IO_LOCK_H
#define ATL_IO_LOCK_H

#include "io/wait.h"
#include "pure/base/error.h"

enum atl_lock_mode { ATL_LOCK_EXCLUSIVE, ATL_LOCK_SHARED };

/* These three set errno if they fail. It is EWOULDBLOCK if another open file has the lock. */
bool atl_lock_try(int fd, enum atl_lock_mode mode);
bool atl_lock_wait(int fd, enum atl_lock_mode mode, struct atl_wait *wait);
/* Has no deadline, so the holders of the lock need one. A signal ends it with EINTR. */
bool atl_lock_block(int fd, enum atl_lock_mode mode);

void atl_lock_release(int fd);

/*
 * Opens or creates a private file, and locks it exclusively. The caller closes it.
 * Errors: ATL_E_IO; ATL_E_CONFLICT the wait is over, without a text, because the caller knows the holder.
 */
enum atl_code atl_lock_file(const char *path, struct atl_wait wait, int *ret_fd, struct atl_error *err);

/* The same for a file that its holder may remove. Returns the descriptor, or -1. It blocks if `waits`. */
int atl_lock_removable(const char *path, bool waits);

/* Does a process hold the exclusive lock of the file? Those who ask do not disturb each other. */
bool atl_lock_is_held(const char *path);

#endif
