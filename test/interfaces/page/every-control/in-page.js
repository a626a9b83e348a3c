// The part of the walk that runs in the browser: it watches the page's requests, lists the controls that a user could
// press now, presses one, and says what the page still waits for.

/**
 * Runs before the page's scripts, and so cannot use anything outside itself.
 * Only the operations in `sent` reach the peer, and only without the `heldOptions`. The picker of directories stays
 * within `directory`. `samples` are pairs of a pattern for the name of a field, and the text to type there.
 */
export function installWalker({ sent, heldOptions, directory, samples }) {
  const requests = { pending: new Set(), asked: new Set(), refusals: [] }
  const realFetch = fetch

  /** Reads a copy of the answer to its end. A ticket's stream never ends, so its first result counts. */
  async function watch(operation, response) {
    const reader = response.body?.getReader()
    const decoder = new TextDecoder()
    let text = ''
    for (let piece = await reader?.read(); piece && !piece.done; piece = await reader.read()) {
      text += decoder.decode(piece.value)
      if (operation === 'send' && text.includes('"ticket"')) return void reader.cancel()
    }

    noteRefusal(operation, text)
  }

  function noteRefusal(operation, text) {
    if (/"code":"(NO_MEMBER|NOT_A_MEMBER|ROLE_REFUSED|ACCESS_DENIED|INTERNAL)"/.test(text))
      requests.refusals.push(`${operation}: ${text.slice(-300)}`)
  }

  const operationAt = (address) => /^\/api\/v1\/([^?]+)/.exec(address)?.[1]

  function isSent(operation, args) {
    if (heldOptions.some((option) => args[option])) return false

    const readsSetting = operation === 'config' && args.value === undefined
    return sent.includes(operation) || readsSetting || args.dryRun === true
  }

  globalThis.fetch = async (address, options) => {
    const operation = operationAt(address)
    if (!operation) return await realFetch(address, options)

    requests.asked.add(operation)
    const args = typeof options?.body === 'string' ? JSON.parse(options.body) : {}
    if (!isSent(operation, args))
      return Response.json({ error: { code: 'REQUEST_INVALID', message: 'held back' } }, { status: 422 })

    const leavesDirectory = operation === 'folder/places' && !args.path?.startsWith(directory)
    const confined = leavesDirectory ? { ...options, body: JSON.stringify({ path: directory }) } : options

    const request = { operation }
    const end = () => requests.pending.delete(request)
    requests.pending.add(request)
    const response = await realFetch(address, confined).catch((error) => {
      end()
      throw error
    })

    watch(operation, response.clone()).then(end, end)
    return response
  }

  // Uploads are sent like this, with their arguments in the address.
  globalThis.XMLHttpRequest = class extends XMLHttpRequest {
    open(method, address) {
      const operation = operationAt(address)
      const args = Object.fromEntries(new URL(address, location.href).searchParams)
      const request = { operation }
      requests.asked.add(operation)
      requests.pending.add(request)

      this.addEventListener('loadend', () => {
        requests.pending.delete(request)
        noteRefusal(operation, typeof this.response === 'string' ? this.response : JSON.stringify(this.response))
      })
      super.open(method, isSent(operation, args) ? address : '/held-back')
    }
  }

  globalThis.print = () => {}

  // Do not wait for real frames, or for the pause after typing. Nothing is painted, which would cost the most.
  const realTimeout = setTimeout
  globalThis.setTimeout = (run, delayMs) => realTimeout(run, delayMs <= 500 ? 0 : delayMs)
  addEventListener('DOMContentLoaded', () => document.body.style.setProperty('opacity', '0'))

  const front = () => [...document.querySelectorAll('dialog[open]')].at(-1) ?? document.querySelector('main')
  const words = (text) => (text ?? '').replace(/\s+/g, ' ').trim()

  /** Numbers and generated IDs differ from visit to visit, and all files have the same controls. */
  const stable = (text) =>
    words(text)
      .replace(/\w+\.txt/g, 'FILE')
      .replace(/[\w-]{16,}/g, 'ID')
      .replace(/\d+/g, '0')
      .slice(0, 60)

  function nameOf(element) {
    if (element.matches('a[href^="#"]')) return stable(element.getAttribute('href'))

    // Hints, times and states change while the control stays the same.
    const labelled = (element.labels?.[0] ?? element).cloneNode(true)
    for (const detail of labelled.querySelectorAll('small, time, select, .quiet, .state')) detail.remove()
    return stable(
      element.ariaLabel ||
        labelled.textContent.replace(/just now|\d+ \w+ ago/, '') ||
        element.placeholder ||
        element.type,
    )
  }

  /** The dialog's title, or else the view and whether something in it is open. */
  function scope() {
    const [view = 'home', ...names] = location.hash.slice(2).split('?')[0].split('/').filter(Boolean)
    const title = front()?.matches('dialog') && (front().querySelector('h2')?.textContent ?? front().ariaLabel)
    if (title) return `${view} dialog ${stable(title)}`

    return view === 'home' ? `home ${names[0] ?? ''}` : `${view} ${Math.min(names.length, 1)}`
  }

  /** Each option of a menu is a control of its own. */
  function controls() {
    const all = front()?.querySelectorAll('a[href], button, summary, input, textarea, option, [role=button]') ?? []
    const found = new Map()

    for (const element of all) {
      const field = element.closest('select') ?? element
      const isShown = field.checkVisibility() || field.type === 'file'
      if (!isShown || element.disabled || field.disabled || element.selected || element.readOnly) continue

      const name = element === field ? nameOf(element) : `${nameOf(field)}: ${stable(element.textContent)}`
      const key = `${scope()} | ${element.localName} ${name}`
      if (!found.has(key)) found.set(key, element)
    }
    return found
  }

  const isTextField = (element) => element.matches('textarea, input:not([type=checkbox], [type=radio], [type=file])')

  let typedCount = 0

  function type(field) {
    const name = `${nameOf(field)} ${field.placeholder}`
    const sample = samples.find(([pattern]) => new RegExp(pattern, 'i').test(name))?.[1] ?? `sample${++typedCount}`
    field.value = { number: '2', date: '2099-01-01' }[field.type] ?? sample
    field.dispatchEvent(new Event('input', { bubbles: true }))
  }

  function choose(input) {
    const chosen = new DataTransfer()
    chosen.items.add(new File(['chosen'], 'chosen.txt'))
    input.files = chosen.files
    input.dispatchEvent(new Event('change', { bubbles: true }))
  }

  /** A download or a new tab would end the walk, so such a link of this origin is only fetched. */
  async function visit({ href, origin }) {
    if (origin !== location.origin) return

    const response = await realFetch(href)
    await response.body?.cancel()
    if (!response.ok) requests.refusals.push(`${href}: ${response.status}`)
  }

  async function act(element) {
    if (element.matches('a:not([href^="#"])')) return await visit(element)
    if (element.type === 'file') return choose(element)

    if (element.matches('option')) {
      element.selected = true
      return element.closest('select').dispatchEvent(new Event('change', { bubbles: true }))
    }
    if (!isTextField(element)) return element.click()

    type(element)
    await turns()
    // Enter, as a browser handles it.
    const button = [...(element.form?.elements ?? [])].find((each) => each.type === 'submit')
    if (button) button.click()
    else element.form?.requestSubmit()
  }

  /** Completes the form of a dialog, so that its buttons lead further. False if there was nothing to do. */
  function complete() {
    if (!front()?.matches('dialog')) return false

    const emptyFields = [...controls().values()].filter((element) => isTextField(element) && element.value === '')
    const boxes = front().querySelectorAll('fieldset:not(:has(:checked)) label:first-of-type [type=checkbox]:enabled')
    for (const field of emptyFields) type(field)
    for (const box of boxes) box.click()

    return emptyFields.length + boxes.length > 0
  }

  /** Lets the page render, run its effects, and start their requests. */
  async function turns() {
    for (let turn = 0; turn < 4; turn++) await new Promise((resolve) => realTimeout(resolve))
  }

  function waitingFor() {
    const busy = [...document.querySelectorAll('[aria-busy=true]')].map(({ textContent }) => words(textContent))
    const texts = [...document.querySelectorAll('p, li, small, [role=status]')]
      .filter((element) => element.textContent.includes('…') && element.checkVisibility())
      .filter((element) => !element.querySelector('button'))
      .map(({ textContent }) => words(textContent))
    const loading = texts.filter((text) => /^\w+ing\b[^.]*…$/.test(text))

    return [...busy, ...loading, ...[...requests.pending].map(({ operation }) => operation)]
  }

  /** Returns what the page still waits for after `patienceMs`. */
  async function settle(patienceMs) {
    const untilMs = performance.now() + patienceMs
    do {
      await turns()
      if (performance.now() > untilMs) return waitingFor()
    } while (waitingFor().length > 0)

    await turns()
    return waitingFor().length > 0 ? await settle(untilMs - performance.now()) : []
  }

  globalThis.walker = {
    requests,
    settle,
    complete,
    keys: () =>
      [...controls()].map(([key, element]) => ({
        key,
        isExit: element.matches('a, dialog header button') || /^(Cancel|Done)$/.test(element.textContent),
      })),
    /** False if the control is not there. */
    async press(key) {
      const element = controls().get(key)
      if (element) await act(element)
      return element !== undefined
    },
    /** Draws a view afresh, by way of another one. */
    async open(address, other) {
      for (const dismiss of document.querySelectorAll('.notices [aria-label=Dismiss]')) dismiss.click()
      location.hash = other
      await turns()
      location.hash = address
    },
  }
}
