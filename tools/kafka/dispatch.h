/* dispatch.h - runs one of Kafka's tools if the command was started by that tool's name. man/moldau-kafka-tools.1 */
#ifndef TOOLS_KAFKA_DISPATCH_H
#define TOOLS_KAFKA_DISPATCH_H

/* Returns only if argv[0] names none of the tools of tools.def. Otherwise the process exits with 0 or 1. */
void kafka_tool_dispatch(int argc, char **argv);

/* Each takes the words after the tool's name, and returns an enum cli_exit. */
#define KAFKA_TOOL(name, function) int function(int argc, char **argv);
#include "tools.def"
#undef KAFKA_TOOL

#endif
