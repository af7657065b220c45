/* credentials_csv.h - the CSV file with an access key that AWS's console offers. */
#ifndef TOOLS_HOSTS_CREDENTIALS_CSV_H
#define TOOLS_HOSTS_CREDENTIALS_CSV_H

/* Its first key, as the lines of a credentials file. Any other text is returned as it is. */
const char *credentials_csv_convert(const char *text);

#endif
