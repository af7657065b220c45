// The page: signing in, the frame around the views, and the choice of a view by the URL.

import { loadSession, session, signIn, signOut } from './api.js';
import { auditPage } from './audit.js';
import { clusterPage, notFoundPage } from './cluster.js';
import { configurationPage, configurationsPage } from './configurations.js';
import { createPage } from './create.js';
import { clusterHref, clustersQuery, fleetPage } from './fleet.js';
import { timeZone } from './format.js';
import { dialogView, field, input, submitter } from './forms.js';
import { beginFrame } from './state.js';
import { icon, iconButton, link, notice, outdatedView, toast, toastView, toneOf } from './ui.js';

const THEME_ITEM = 'moldau-theme';
const systemIsDark = matchMedia('(prefers-color-scheme: dark)');
const credentials = { accessKeyId: '', secretAccessKey: '' };
const signInStatus = { busy: false, error: '' };

function applyTheme() {
  document.documentElement.dataset.theme =
    localStorage.getItem(THEME_ITEM) ?? (systemIsDark.matches ? 'dark' : 'light');
  m.redraw();
}

/** A choice that agrees with the system's is not stored, so that the page follows the system again. */
function toggleTheme() {
  const dark = document.documentElement.dataset.theme !== 'dark';
  if (dark === systemIsDark.matches) localStorage.removeItem(THEME_ITEM);
  else localStorage.setItem(THEME_ITEM, dark ? 'dark' : 'light');
  applyTheme();
}

const brand = () => [m('img', { src: '/console/assets/logo.svg', alt: '' }), 'Moldau'];

function signInPage() {
  const onsubmit = submitter(signInStatus, async () => {
    await signIn({ accessKeyId: credentials.accessKeyId.trim(), secretAccessKey: credentials.secretAccessKey.trim() });
    credentials.secretAccessKey = '';
  });
  document.title = 'Sign in · Moldau';
  return m(
    'main.sign-in',
    m('.brand', brand()),
    m(
      'form.card.stack',
      { onsubmit },
      m('h1', 'Sign in'),
      signInStatus.error && notice('bad', signInStatus.error),
      session.hasExpired && !signInStatus.error && notice('busy', 'Your session has ended. Sign in again.'),
      field('Access key ID', input(credentials, 'accessKeyId', { required: true, autocomplete: 'username' })),
      field(
        'Secret access key',
        input(credentials, 'secretAccessKey', { required: true, type: 'password', autocomplete: 'current-password' }),
      ),
      m('button.button.primary', { type: 'submit', disabled: signInStatus.busy }, 'Sign in'),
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

function pathSegments() {
  try {
    return location.pathname.split('/').filter(Boolean).map(decodeURIComponent);
  } catch {
    return [location.pathname];
  }
}

function sidebar(user, segments) {
  const [section, name] = segments;
  const item = (href, content, current) => link(href, content, { 'aria-current': String(current) });
  return m(
    'aside.sidebar',
    link('/', brand(), { class: 'brand' }),
    m(
      'nav',
      { 'aria-label': 'Main' },
      !user.onlyCluster &&
        item('/', [icon('cluster'), 'Clusters'], !name && section !== 'configurations' && section !== 'audit'),
      m(
        '.fleet',
        clustersQuery().data?.map((cluster) =>
          item(
            clusterHref(cluster),
            [m('span.dot', { class: toneOf(cluster.state) }), m('span.clipped', cluster.title)],
            section === 'clusters' && name === cluster.clusterName,
          ),
        ),
      ),
      !user.onlyCluster && item('/configurations', [icon('settings'), 'Configurations'], section === 'configurations'),
      item('/audit', [icon('lock'), 'Audit trail'], section === 'audit'),
    ),
    m(
      'footer',
      m(
        '.account',
        m('.clipped', { title: user.accessKeyId }, user.accessKeyId),
        m('p', `${user.region} · ${user.version}`),
        m('p', `Times in ${timeZone()}`),
      ),
      iconButton('theme', 'Switch between light and dark', toggleTheme),
      iconButton('exit', 'Sign out', () => signOut().then(m.redraw, (error) => toast(error.message))),
    ),
  );
}

function route(segments) {
  const [section, name, ...rest] = segments;
  if (section === 'clusters' && name) return clusterPage(name, rest);
  if (session.user?.onlyCluster && section !== 'audit') return clusterPage(session.user.onlyCluster, []);
  if (section === 'configurations') return name ? configurationPage(name, notFoundPage) : configurationsPage();
  if (section === 'audit') return auditPage();
  if (section === 'create') return createPage();
  return !section || section === 'clusters' ? fleetPage() : notFoundPage('page');
}

function view() {
  beginFrame();
  if (!session.user) return session.known ? signInPage() : null;
  const segments = pathSegments();
  return m(
    '.layout',
    m('button.button.skip', { onclick: () => document.querySelector('main')?.focus() }, 'Skip to content'),
    sidebar(session.user, segments),
    m('main', { tabindex: -1 }, outdatedView(), m('.content', route(segments))),
    dialogView(),
    toastView(),
  );
}

/** The token of a sign-in link is in the fragment, which browsers do not send, and is removed from the history. */
async function start() {
  const token = new URLSearchParams(location.hash.slice(1)).get('token');
  if (token) history.replaceState(null, '', location.pathname + location.search);
  try {
    await loadSession();
    if (token) await signIn({ link: token });
  } catch (error) {
    signInStatus.error = session.user ? '' : error.message;
  }
  session.known = true;
  m.redraw();
}

addEventListener('keydown', (event) => {
  const search = document.querySelector('.search input');
  if (event.key !== '/' || !(search instanceof HTMLElement) || document.activeElement?.matches('input, textarea'))
    return;
  event.preventDefault();
  search.focus();
});
addEventListener('hashchange', start);
systemIsDark.addEventListener('change', applyTheme);
applyTheme();
m.mount(document.getElementById('app'), { view });
start();
