/* complete.h - `moldau __complete WORD... CURRENT`, which the completion scripts of the shells call. */
#ifndef TOOLS_COMPLETE_H
#define TOOLS_COMPLETE_H

#include "command.h"

/*
 * Prints what may take the place of the last word, one candidate a line. The words follow the name of the command.
 * Ends the program: with status 1 if the shell is to offer file names, and otherwise with 0.
 */
void complete_command(const struct cli_command *command, int argc, char **argv) __attribute__((noreturn));

#endif
