/* dev_control.h - the control plane of `moldau dev --control-port`. */
#ifndef TOOLS_DEV_CONTROL_H
#define TOOLS_DEV_CONTROL_H

#include "dev_launcher.h"
#include "tools/cli.h"

struct dev_brokers {			/* for the console; broker i is at 127.0.0.i */
	int n, port, metrics_port;
	const char *registry_url;	/* "": they run no schema registry */
};

struct dev_control {
	const struct cli *cli;
	int port;			/* 0: there is no control plane */
	char listen[300], url[320];	/* HOST:PORT that it binds; where this machine reaches it */
};

/* Reads the options of the control plane. Returns CLI_OK, or the exit status after an error was printed. */
int dev_control_configure(struct dev_control *control, const struct cli *c);
/* Adds moldau-control with its data in DIR/control and its key in DIR/aws.env. False: an error was printed. */
bool dev_control_add(const struct dev_control *options, struct dev_launcher *launcher, const char *dir,
		     const struct dev_brokers *brokers);
bool dev_control_is_ready(const struct dev_control *control);
/* Prints a link to the console and the commands that create, use and break a cluster, to standard error. */
void dev_control_print_next_steps(const struct dev_control *control, const char *dir);

#endif
