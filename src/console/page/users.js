// A cluster's SCRAM users, and the secrets from which the control plane makes some of them.

import { aclsQuery } from './acls.js';
import { msk, request, url } from './api.js';
import { count, toHex } from './format.js';
import { checkbox, confirmDeletion, field, input, openDialog } from './forms.js';
import { call } from './kafka.js';
import { may } from './permissions.js';
import { query } from './state.js';
import { button, card, empty, icon, loaded, notice, table } from './ui.js';

const SHA_256 = 1;
const SHA_512 = 2;
const MECHANISMS = { 1: 'SCRAM-SHA-256', 2: 'SCRAM-SHA-512' };
const ITERATIONS = 8192;

/** The password leaves the browser only if the page has no TLS, and so no crypto.subtle. */
async function saltPassword(password, mechanism) {
  if (!crypto.subtle) return request('POST', '/salt', { password, mechanism });
  const length = mechanism === SHA_256 ? 256 : 512;
  const salt = crypto.getRandomValues(new Uint8Array(32));
  const key = await crypto.subtle.importKey('raw', new TextEncoder().encode(password), 'PBKDF2', false, ['deriveBits']);
  const bits = await crypto.subtle.deriveBits(
    { name: 'PBKDF2', hash: `SHA-${length}`, salt, iterations: ITERATIONS },
    key,
    length,
  );
  return { iterations: ITERATIONS, salt: toHex(salt), salted_password: toHex(new Uint8Array(bits)) };
}

const loadUsers = async (cluster) => (await call(cluster, 'DescribeUserScramCredentials', { users: null })).results;

const usersQuery = (cluster) => query(['users', cluster], () => loadUsers(cluster));

/**
 * Deletions beside the upsertions ask the broker to close the user's connections (auth/admin/admin_users.c).
 * Apache Kafka takes only one change of a user in a request. Returns whether the connections were closed.
 */
async function storeCredentials(cluster, upsertions, disconnects) {
  const deletions = disconnects ? upsertions.map(({ name, mechanism }) => ({ name, mechanism })) : [];
  try {
    await call(cluster, 'AlterUserScramCredentials', { deletions, upsertions });
    return disconnects;
  } catch (error) {
    if (error.code !== 'DUPLICATE_RESOURCE') throw error;
  }
  for (const upsertion of upsertions) await call(cluster, 'AlterUserScramCredentials', { upsertions: [upsertion] });
  return false;
}

/** It replaces each credential that the user has, since the former password would go on working with that mechanism. */
async function saveUser(cluster, { user: name, password, keepsConnections }) {
  const existing = (await loadUsers(cluster)).find(({ user }) => user === name);
  const hasSha256 = existing?.credential_infos.some(({ mechanism }) => mechanism === SHA_256);
  const toUpsertion = async (mechanism) => ({ name, mechanism, ...(await saltPassword(password, mechanism)) });
  const upsertions = await Promise.all((hasSha256 ? [SHA_512, SHA_256] : [SHA_512]).map(toUpsertion));
  const wereClosed = await storeCredentials(cluster, upsertions, Boolean(existing) && !keepsConnections);
  if (!existing) return `Saved the user ${name}.`;
  return `Replaced the password of ${name}. Its connections ${wereClosed ? 'are closed' : 'stay open'}.`;
}

/** `secretOf` gives the ARN of the secret from which a user comes, if any. */
function openUserDialog(cluster, secretOf) {
  const values = { user: '', password: '', keepsConnections: false };
  const hint = 'For a routine change. Otherwise they are closed, so that a leaked password is of no further use.';
  openDialog({
    title: 'Add a user',
    action: 'Add',
    obstacle: () => secretOf(values.user) && 'This user comes from a secret. Change its password there.',
    body: () => [
      field('User name', input(values, 'user', { required: true })),
      field('Password', input(values, 'password', { required: true, type: 'password', autocomplete: 'new-password' })),
      usersQuery(cluster).data?.some(({ user }) => user === values.user) &&
        checkbox(values, 'keepsConnections', 'Keep the connections of this user open', hint),
    ],
    submit: () => saveUser(cluster, values),
  });
}

/** ACLs name a user, and outlast it. */
function describeRemainingAcls(cluster, user) {
  const own = aclsQuery(cluster).data?.filter(({ principal }) => principal === `User:${user}`) ?? [];
  return own.length > 0 ? ` Its ${count(own.length, 'ACL')} will stay, and apply to a later user of this name.` : '';
}

function confirmUserDeletion(cluster, { user, credential_infos: credentials }) {
  const consequence = () => `It cannot log in any more.${describeRemainingAcls(cluster, user)}`;
  confirmDeletion('user', user, consequence, async () => {
    for (const { mechanism } of credentials) {
      await call(cluster, 'AlterUserScramCredentials', { deletions: [{ name: user, mechanism }] });
    }
  });
}

const secretsPath = (cluster) => url`/v1/clusters/${cluster.clusterArn}/scram-secrets`;

/** The user of each secret, by the secret's ARN. */
async function loadSecrets(cluster) {
  const secrets = new Map();
  for (let token = ''; token !== undefined;) {
    const page = await msk('GET', secretsPath(cluster) + url`?nextToken=${token}`);
    for (const arn of page.secretArnList) secrets.set(arn, page.moldau?.users[arn]);
    token = page.nextToken;
  }
  return secrets;
}

const openDetachDialog = (cluster, arn, user) =>
  openDialog({
    title: 'Detach a secret',
    action: 'Detach',
    danger: true,
    body: () => [
      m('p', m('code', arn.split(':').pop())),
      m(
        'p',
        'Its user cannot log in to this cluster any more. The secret itself is kept.',
        describeRemainingAcls(cluster.clusterName, user),
      ),
    ],
    submit: async () => {
      const { unprocessedScramSecrets } = await msk('PATCH', secretsPath(cluster), { secretArnList: [arn] });
      if (unprocessedScramSecrets.length > 0) throw new Error(unprocessedScramSecrets[0].errorMessage);
      return 'Detached the secret.';
    },
  });

const detachButton = (cluster, arn, user) =>
  may('kafka:BatchDisassociateScramSecret') &&
  button('Detach', () => openDetachDialog(cluster, arn, user), { class: 'small' });

function secretsCard(cluster, secrets) {
  /** @type {Column<any>[]} */
  const columns = [
    { title: 'ARN', cell: ([arn]) => m('span.mono', arn), wide: true },
    { title: '', cell: ([arn, user]) => detachButton(cluster, arn, user) },
  ];
  return secrets.size > 0 && card('Secrets', table(columns, [...secrets]));
}

/** The control plane creates a user that comes from a secret again, so such a user is detached and not deleted. */
function userColumns(cluster, secretOf) {
  const actionView = (entry) =>
    secretOf(entry.user)
      ? detachButton(cluster, secretOf(entry.user), entry.user)
      : may('kafka-cluster:AlterCluster') &&
        button('Delete', () => confirmUserDeletion(cluster.clusterName, entry), { class: 'small' });
  return [
    {
      title: 'User',
      cell: ({ user }) => [m('bdi', user), secretOf(user) && [' ', m('span.chip', 'From a secret')]],
      wide: true,
    },
    {
      title: 'Mechanisms',
      cell: (entry) => entry.credential_infos.map((info) => MECHANISMS[info.mechanism]).join(', '),
      optional: true,
    },
    { title: '', cell: actionView },
  ];
}

/** Only for a managed cluster is it known that SCRAM is off. @param {Cluster} cluster */
export function usersView(cluster) {
  const { clusterName: name, clusterArn, provisioned } = cluster;
  if (clusterArn && !provisioned?.clientAuthentication?.sasl?.scram?.enabled) return null;
  const asked = query(['secrets', name], async () => (clusterArn ? loadSecrets(cluster) : new Map()));
  const byUser = new Map([...(asked.data ?? [])].map(([arn, user]) => [user, arn]));
  const secretOf = (user) => byUser.get(user);
  const none = clusterArn ? 'Add one here, or attach a secret with the AWS CLI.' : 'They log in at a SASL listener.';
  const usersTable = (users) => {
    if (users.length === 0) return empty('group', 'No users', none);
    return (asked.data || asked.error) && table(userColumns(cluster, secretOf), users);
  };
  return [
    card(
      'SCRAM users',
      [
        asked.error && notice('busy', `It is not known which users come from secrets. ${asked.error.message}`),
        loaded(usersQuery(name), usersTable),
      ],
      may('kafka-cluster:AlterCluster') && button([icon('plus'), 'Add user'], () => openUserDialog(name, secretOf)),
    ),
    asked.data && secretsCard(cluster, asked.data),
  ];
}
