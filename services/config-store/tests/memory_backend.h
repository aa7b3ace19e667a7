/* A backend for tests that stores nothing. */
#ifndef CONFIG_TESTS_MEMORY_BACKEND_H
#define CONFIG_TESTS_MEMORY_BACKEND_H

#include "tree/drivers/backend.h"

extern const struct config_backend_driver config_backend_memory;

#endif
