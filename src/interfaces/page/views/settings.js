// All settings of this machine, each with an explanation and a suitable input. The list comes from the peer, and a
// setting that has no label here is shown by its key.
import { html } from 'htm/preact'
import { useEffect, useLayoutEffect, useState } from 'preact/hooks'
import { useCan, useIsOpenPeer } from '../live.js'
import { Act } from '../parts/act.js'
import { AlertTest } from '../parts/alert-test.js'
import { Autostart } from '../parts/autostart.js'
import { Dialog } from '../parts/dialog.js'
import { Logout } from '../parts/logout.js'
import { useNewest } from '../parts/newest.js'
import { say, sayWrong } from '../parts/notice.js'
import { presenceChoices } from '../parts/presence.js'
import { ask } from '../peer.js'
import { to } from '../place.js'
import { sentence } from '../words.js'
import { Disks } from './disks.js'

/** The most commonly changed settings, each with a label and a simpler explanation than the peer's. */
const everydaySettings = {
  name: ['Name', 'your other machines show this name'],
  presence: [
    'Availability',
    'an always-on machine, such as a NAS, is reported if it stays offline; a laptop is often off',
  ],
  capacity: ['Space for others', 'how much this machine keeps for the others, such as 500GB'],
  'alerts.url': [
    'Alert address',
    'an ntfy topic, or a webhook of Slack, Mattermost, Discord or Gotify, that receives alerts',
  ],
}

/** Where the words differ in the open network. */
const openPeerSettings = {
  name: ['Name', 'this page and alerts show this name'],
  capacity: ['Space for pins', 'the most that the pins of this peer may take, such as 500GB'],
}

const groups = [
  {
    title: 'Alerts',
    labels: {
      'alerts.format': 'Alert format',
      'alerts.heartbeat': 'Heartbeat address',
      'alerts.after': 'Report an offline machine after',
      'alerts.desktop': 'Notifications on this desktop',
    },
  },
  { title: 'Speed limits', labels: { 'limit.upload': 'Upload limit', 'limit.download': 'Download limit' } },
  {
    title: 'Copies',
    labels: {
      copies: 'Number of copies',
      zone: 'Zone',
      'offsite.except': 'Folders that need no off-site copy',
      'lock.max': 'Longest lock',
      'lock.rescue': 'Give locked folders to revoked kits',
      'repair.grace': 'Wait for an offline machine',
      'repair.sleep': 'Wait for a machine that is often off',
      'repair.rate': 'Speed of fetching copies',
      'repair.concurrency': 'Parallel downloads of copies',
    },
  },
  {
    title: 'Network',
    labels: {
      upnp: 'Ask the router for a port',
      rendezvous: 'Connect without an open port',
      mdns: 'Find machines in the same network',
      listen: 'Listen addresses',
      announce: 'Public addresses',
      bootstrap: 'Machines to contact at startup',
      hubs: 'Hubs to ask',
      hub: 'Be a hub',
      'relay.rate': 'Speed of relaying for others',
    },
  },
  { title: 'Troubleshooting', labels: { 'log.level': 'Log level', priority: 'CPU priority' } },
]

const placeholders = { list: 'None', size: '500GB', time: '12h' }

/** For these, 0 means no limit, which the page shows as an empty field. */
const rateLimits = ['limit.upload', 'limit.download', 'repair.rate', 'relay.rate']

/**
 * Loads the settings. Returns their `keys` and the function `row`, which renders one setting; undefined while loading.
 */
function useSettings(onEdit) {
  const [allSettings, receiver] = useNewest()
  const reload = () => ask('settings').then(receiver(), sayWrong)
  // Other settings apply after a join.
  useEffect(() => void reload(), [useCan()])
  const settings = allSettings?.filter(({ unused }) => !unused)

  const row = (key, label, explain) => {
    const setting = settings.find((candidate) => candidate.key === key)
    if (!setting) return undefined

    return html`<${Setting} ...${setting} name=${key} label=${label} explain=${explain ?? setting.explain} onSet=${reload} onEdit=${onEdit} />`
  }

  return settings && { keys: settings.map(({ key }) => key), row }
}

/** The alert setting for the first-run guide. `onEdit` is called with true while there is unsaved input. */
export function AlertAddress({ onEdit }) {
  const settings = useSettings(onEdit)
  const [label, explanation] = everydaySettings['alerts.url']
  return html`${settings?.row('alerts.url', label, explanation)}<${AlertTest} />`
}

export function Settings() {
  const { keys, row } = useSettings() ?? {}
  const can = useCan()
  const everyday = { ...everydaySettings, ...(useIsOpenPeer() && openPeerSettings) }
  if (!keys) return html`<p class="quiet" role="status">Loading the settings …</p>`

  const others = keys.filter((key) => !everydaySettings[key] && !groups.some(({ labels }) => labels[key]))
  const advancedGroup = { title: 'Advanced', labels: Object.fromEntries(others.map((key) => [key, key])) }
  const usedGroups = [...groups, advancedGroup].filter(({ labels }) => keys.some((key) => labels[key]))
  const keysLink = html`<a class="button" href=${to('devices')}>${can('folder/ls') ? 'Phones and access keys' : 'Access keys'}</a>`

  return html`
    <header class="title"><h1>Settings</h1>${can('key/ls') && keysLink}</header>
    <div class="stack settings">
      <section class="card" aria-label="This machine">
        <h2>This machine</h2>
        ${Object.entries(everyday).map(([key, words]) => row(key, ...words))}
        <${AlertTest} />
      </section>
      <section class="card" aria-label="Start at login"><h2>Start at login</h2><${Autostart} /></section>
      <section class="card" aria-label="Disks"><h2>Disks</h2><${Disks} /></section>
      <section class="card" aria-label="Browsers"><h2>Browsers</h2><${Logout} /></section>
      <details class="extras">
        <summary>All other settings</summary>
        <div class="stack">
          ${usedGroups.map(
            ({ title, labels }) => html`
              <section key=${title} class="card" aria-label=${title}>
                <h2>${title}</h2>
                ${Object.entries(labels).map(([key, label]) => row(key, label))}
              </section>`,
          )}
        </div>
      </details>
    </div>
  `
}

/** `next` is a saved value that applies after a restart. `atOnce` is true if a change needs no restart. */
function Setting({ name, label, explain, value, next, kind, choices, atOnce, onSet, onEdit }) {
  const isLimit = rateLimits.includes(name)
  const stored = next ?? value
  const saved = isLimit && stored === '0B' ? '' : stored
  // `draft` is undefined until the user types, so that the input follows the saved value.
  const [draft, setTyped] = useState()
  const typed = draft ?? saved
  const isEdited = typed !== saved
  useLayoutEffect(() => onEdit?.(isEdited), [isEdited])

  // The choice that the peer saves only with a confirmation.
  const [unconfirmed, setUnconfirmed] = useState()

  // Why a menu or switch was refused. Setting it also draws the saved value again.
  const [refusal, setRefusal] = useState()

  const save = async (given, options) => {
    setRefusal(undefined)
    const isNoLimit = isLimit && given.trim() === ''
    await ask('config', { key: name, value: isNoLimit ? '0' : given, ...options }).catch((error) => {
      throw Object.assign(error, { message: error.message.replace(`config: '${name}'`, `“${label}”`) })
    })
    setUnconfirmed(undefined)
    say(atOnce ? `${label}: saved` : `${label}: saved; it takes effect when potluck restarts`)

    await onSet()
    // Show the value as the peer has normalized it, unless the user has typed another one meanwhile.
    setTyped((latest) => (latest === given ? undefined : latest))
  }

  const choose = (given) =>
    save(given).catch((error) => (error.code === 'CONFIRMATION_NEEDED' ? setUnconfirmed(given) : setRefusal(error)))

  const id = `set-${name}`
  const needsButton = isEdited && kind !== 'flag' && kind !== 'choice'

  return html`
    <form class="setting" onSubmit=${(event) => event.preventDefault()}>
      <div>
        <label for=${id}>${label}</label>
        <p class="quiet" id=${`${id}-why`}>${sentence(explain.replaceAll('`', ''))}</p>
        ${next !== undefined && html`<p class="quiet"><span class="state busy">Applies after a restart</span></p>`}
      </div>
      <div class="input">
        <${Input} id=${id} isLimit=${isLimit} kind=${kind} choices=${choices} value=${unconfirmed ?? typed} onType=${setTyped} onChoose=${choose} />
        ${needsButton && html`<${Act} key=${typed} class="main" run=${() => save(typed)}>Save<//>`}
        ${refusal && html`<p class="wrong" role="alert">${sentence(refusal.message)}</p>`}
      </div>
    </form>
    ${unconfirmed && html`<${ConfirmOpen} run=${() => save(unconfirmed, { yes: true })} onClose=${() => setUnconfirmed(undefined)} />`}
  `
}

const ConfirmOpen = ({ run, onClose }) => html`
  <${Dialog} title="Make this machine's content public?" onClose=${onClose}>
    <p>This machine has content that was stored in private. In the open network, anybody can find and read all of it, whether it is pinned or not. That cannot be taken back.</p>
    <div class="buttons"><${Act} class="danger" run=${run}>Make it public<//><button onClick=${onClose}>Cancel</button></div>
  <//>`

/** Switches and menus save at once through `onChoose`. Typed text is saved only with the Save button. */
function Input({ id, isLimit, kind, choices, value, onType, onChoose }) {
  const common = { id, 'aria-describedby': `${id}-why` }

  if (kind === 'flag') {
    const onChange = (event) => onChoose(String(event.target.checked))
    return html`<input ...${common} type="checkbox" role="switch" checked=${value === 'true'} onChange=${onChange} />`
  }

  if (kind === 'choice')
    return html`
      <select ...${common} value=${value} onChange=${(event) => onChoose(event.target.value)}>
        ${choices.map((choice) => html`<option value=${choice}>${choiceLabel(id, choice)}</option>`)}
      </select>`

  const hint = isLimit ? 'No limit' : placeholders[kind]
  const mode = kind === 'number' ? 'numeric' : 'text'
  const onInput = (event) => onType(event.target.value)
  return html`<input ...${common} type="text" inputmode=${mode} spellcheck="false" placeholder=${hint} value=${value} onInput=${onInput} />`
}

function choiceLabel(id, choice) {
  const presence = id === 'set-presence' ? presenceChoices.find(({ value }) => value === choice) : undefined
  return presence?.label || choice || 'Not set'
}
