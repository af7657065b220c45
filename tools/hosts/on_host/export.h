/*
 * export.h - what `moldau hosts export` sends from a host to `moldau hosts pull`: an archive of the host's files.
 *
 * The files of a host that was set up by hand are converted as an archive would have them. The last file,
 * EXPORT_FILE, has these members:
 *
 *   "format"         1
 *   "inventory"      the text of the inventory that the quorum has; missing if it has none or does not respond
 *   "administrator"  its credential as an entry of initial.scram.users; missing likewise
 *   "cluster_id", "settings_digest"   only from a host that was set up by hand
 */
#ifndef TOOLS_HOSTS_ON_HOST_EXPORT_H
#define TOOLS_HOSTS_ON_HOST_EXPORT_H

#define EXPORT_FILE "export.json"
#define EXPORT_FORMAT 1

#endif
