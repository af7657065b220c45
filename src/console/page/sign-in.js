// Signing in: by a link, with an access key, or through the identity provider, after which a person chooses a role.

import { chooseRole, loadSession, request, session, signIn, signOut } from './api.js';
import { field, input, submitter } from './forms.js';
import { button, notice } from './ui.js';

const CALLBACK_PATH = '/sign-in';
const ATTEMPT_ITEM = 'moldau-sign-in';
const credentials = { accessKeyId: '', secretAccessKey: '' };
const status = { busy: false, error: '' };

export const brand = () => [m('img', { src: '/console/assets/logo.svg', alt: '' }), 'Moldau'];

/** The provider returns only to the console's configured address, and the ticket must be kept for that origin. */
async function goToProvider() {
  const consoleUrl = session.provider?.consoleUrl;
  if (location.origin !== consoleUrl) {
    location.assign(consoleUrl + CALLBACK_PATH);
    return;
  }
  const { url, ticket } = await request('POST', '/sign-in', {});
  localStorage.setItem(ATTEMPT_ITEM, JSON.stringify({ ticket, page: location.href }));
  location.assign(url);
}

/** Takes the provider's response out of the address and the history, and goes back to the page that was open. */
function takeResponse() {
  const { ticket = '', page = '/' } = JSON.parse(localStorage.getItem(ATTEMPT_ITEM) ?? '{}');
  const parameters = Object.fromEntries(new URLSearchParams(location.search));
  localStorage.removeItem(ATTEMPT_ITEM);
  history.replaceState(null, '', page);
  return { ...parameters, ticket };
}

/** @param {Record<string, string>} response */
async function finishWithProvider(response) {
  const { ticket, code, state, iss, error, error_description: description } = response;
  if (code || error) await signIn({ ticket, code, state, iss, error: error && (description || error) });
  else if (!session.user && session.provider) await goToProvider();
}

/** The token of a sign-in link is in the fragment, which browsers do not send, and is removed from the history. */
export async function startSession() {
  const token = new URLSearchParams(location.hash.slice(1)).get('token');
  const response = location.pathname === CALLBACK_PATH && takeResponse();
  if (token) history.replaceState(null, '', location.pathname + location.search);
  try {
    await loadSession();
    if (token) await signIn({ link: token });
    else if (response) await finishWithProvider(response);
  } catch (error) {
    status.error = session.user ? '' : error.message;
  }
  session.known = true;
  m.redraw();
}

const frame = (...content) => m('main.sign-in', m('.brand', brand()), content);
const errorView = () => status.error && notice('bad', status.error);

export const isChoosingRole = () => Boolean(session.user?.person && (!session.user.role || session.isChangingRole));

/** The page is loaded again, so that nothing which the previous role has read stays on it. */
async function takeRole(role) {
  await chooseRole(role);
  location.reload();
}

export function rolePage() {
  const act = (title, action, attributes) =>
    button(title, submitter(status, action), { disabled: status.busy, ...attributes });
  document.title = 'Choose a role · Moldau';
  return frame(
    m(
      'form.card.stack',
      m('h1', 'Choose a role'),
      m('p.muted.clipped', `Signed in as ${session.user?.person}`),
      errorView(),
      session.user?.roles?.map((role) => act(role, () => takeRole(role), { class: 'primary' })),
      act('Sign out', signOut),
    ),
  );
}

export function signInPage() {
  const onsubmit = submitter(status, async () => {
    await signIn({ accessKeyId: credentials.accessKeyId.trim(), secretAccessKey: credentials.secretAccessKey.trim() });
    credentials.secretAccessKey = '';
  });
  document.title = 'Sign in · Moldau';
  return frame(
    m(
      'form.card.stack',
      { onsubmit },
      m('h1', 'Sign in'),
      errorView(),
      session.hasExpired && !status.error && notice('busy', 'Your session has ended. Sign in again.'),
      session.provider && [
        button('Sign in with single sign-on', submitter(status, goToProvider), {
          class: 'primary',
          disabled: status.busy,
        }),
        m('p.muted', 'Or use an access key:'),
      ],
      field('Access key ID', input(credentials, 'accessKeyId', { required: true, autocomplete: 'username' })),
      field(
        'Secret access key',
        input(credentials, 'secretAccessKey', { required: true, type: 'password', autocomplete: 'current-password' }),
      ),
      m(
        'button.button',
        { type: 'submit', class: session.provider ? '' : 'primary', disabled: status.busy },
        'Sign in',
      ),
    ),
    m(
      'p.muted',
      'The first key is in ',
      m('code', 'aws.env'),
      ' in the data directory.',
      m('br'),
      m('code', 'moldau console'),
      ' prints a link that signs you in.',
    ),
  );
}
