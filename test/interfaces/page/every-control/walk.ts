// Presses every control of every view of a page, and every control that this brings up, each once. It knows no view and
// no control by name.
import type { Page } from 'playwright-core'
import { listOperations } from '../../../../src/api/operation.ts'
import { operations } from '../../../../src/api/operations.ts'
import { installWalker } from './in-page.js'

/**
 * Besides those that only read, these operations are performed. The others could change the computer that runs the
 * test, contact another one, or remove what later controls need. The browser refuses them itself, which must not hang
 * the page either, and they must be listed as usable like all others.
 */
const performed = `
  settings setup service/status folder/places join/preview invite/preview key/ls
  add add/files add/files/preview browse/open pin/add pin/set pin/restore publish name/set name/publish ipns/create
  link send invite ui key/create kit/create kit/check
  folder/put folder/mkdir folder/undelete folder/snapshot folder/scan
  folder/upload/check folder/upload/write folder/upload/finish folder/upload/cancel
`
const reading = listOperations(operations).filter(({ operation }) => operation.allows === 'read')
const sent = [...reading.map(({ operation }) => operation.path), ...performed.trim().split(/\s+/)]

/** With one of these options, any operation would reach the internet, change the disk or a folder's kind, or log out. */
const heldOptions = ['rendezvous', 'public', 'create', 'convert', 'logout']

const patienceMs = 60_000

/** The address of a view, and the controls to press there. */
interface Way {
  address: string
  keys: string[]
}

interface Control {
  key: string
  /** It probably leaves the screen, so it is pressed after the others there. */
  isExit: boolean
}

/** What the page shows after a step. */
interface Screen {
  isReached: boolean
  isBroken: boolean
  faults: string[]
  controls: Control[]
}

export interface Walked {
  pressed: string[]
  /** Controls that were gone on a later visit, because an earlier press had changed the content. */
  vanished: string[]
  faults: string[]
}

interface WalkOptions {
  /** The picker of directories cannot leave it. */
  directory: string
  /** Pairs of a pattern for the name of a field, and the text to type there. */
  samples: [string, string][]
}

export async function walk(page: Page, { directory, samples }: WalkOptions): Promise<Walked> {
  const faults: string[] = []
  page.on('pageerror', (error) => faults.push(`${error.stack}`))
  // Without a listener, the browser would open its own dialog.
  page.on('filechooser', () => {})
  await page.addInitScript(installWalker, { sent, heldOptions, directory, samples })
  await page.reload()

  const links = page.getByRole('navigation', { name: 'Main', includeHidden: true }).locator('a')
  await links.first().waitFor({ state: 'attached' })
  const addresses = await links.evaluateAll((all) => all.map((link) => link.getAttribute('href')!))

  const walker = new Walker(page, addresses, faults)
  await walker.run()

  faults.push(...(await page.evaluate(unusableOperations)))
  return { pressed: walker.pressed, vanished: [...walker.vanished], faults }
}

class Walker {
  readonly pressed: string[] = []
  readonly vanished = new Set<string>()
  readonly #page: Page
  readonly #addresses: string[]
  readonly #faults: string[]
  readonly #seen = new Set<string>()
  /** For each control that is still to be pressed: the direct way to it, and the way on which it was found. */
  readonly #waiting = new Map<string, { direct: Way; taken: Way }>()
  /** All that has been pressed since the view was opened. */
  #taken: Way = { address: '', keys: [] }
  #screen: Screen | undefined

  constructor(page: Page, addresses: string[], faults: string[]) {
    this.#page = page
    this.#addresses = addresses
    this.#faults = faults
  }

  async run(): Promise<void> {
    for (const address of this.#addresses) {
      const start = { address, keys: [] }
      await this.#go(start, start)

      while (this.#waiting.size > 0 && !this.#screen!.isBroken) await this.#pressNext()
      if (this.#screen!.isBroken) return
    }
  }

  /** Prefers a control that is on the screen, since the way to another one begins with a fresh view. */
  async #pressNext(): Promise<void> {
    const shown = this.#screen!.controls.filter(({ key }) => this.#waiting.has(key))
    const near = shown.find(({ isExit }) => !isExit) ?? shown[0]
    const key = near?.key ?? this.#waiting.keys().next().value!
    const { direct, taken } = this.#waiting.get(key)!
    this.#waiting.delete(key)

    const isPressed =
      (near && (await this.#go({ keys: [key] }, direct))) ||
      (await this.#go(direct, direct)) ||
      (await this.#go(taken, taken))

    if (isPressed) {
      this.pressed.push(key)
      this.vanished.delete(key)
    } else if (!this.vanished.has(key)) {
      // It gets one more turn if it appears again.
      this.vanished.add(key)
      this.#seen.delete(key)
    }
  }

  /** Without an address it continues on the present screen. False if a control on the way is not there. */
  async #go({ address, keys }: Partial<Way> & Pick<Way, 'keys'>, direct: Way): Promise<boolean> {
    const other = this.#addresses.findLast((listed) => listed !== address && /search|activity/.test(listed)) ?? '#/'
    const screen: Screen = await this.#page.evaluate(follow, { address, keys, other, patienceMs })

    this.#screen = screen
    this.#taken = address ? { address, keys } : { ...this.#taken, keys: [...this.#taken.keys, ...keys] }
    this.#faults.push(...screen.faults.map((fault) => `${keys.at(-1) ?? address}: ${fault}`))

    for (const control of screen.controls) this.#note(control, direct)
    return screen.isReached
  }

  #note({ key }: Control, direct: Way): void {
    if (this.#seen.has(key)) return
    this.#seen.add(key)

    const onward = (way: Way): Way => ({ ...way, keys: [...way.keys, key] })
    this.#waiting.set(key, { direct: onward(direct), taken: onward(this.#taken) })
  }
}

/** Runs in the page. Goes a way, and reports on its end. */
async function follow({ address, keys, other, patienceMs }) {
  const { walker } = globalThis
  if (address) await walker.open(address, other)
  let waiting = address ? await walker.settle(patienceMs) : []

  let isReached = true
  for (const key of keys) {
    if (waiting.length > 0) break
    isReached = await walker.press(key)
    if (!isReached) break

    waiting = await walker.settle(patienceMs)
    if (waiting.length === 0 && walker.complete()) waiting = await walker.settle(patienceMs)
  }

  const shown = /only a member of a cluster|This page is out of date/i.exec(document.body.textContent) ?? []
  const faults = [...walker.requests.refusals.splice(0), ...shown, ...waiting.map((what) => `waits for ${what}`)]
  const isBroken = waiting.length > 0 || !document.querySelector('nav')

  return { isReached, isBroken, faults, controls: isReached ? walker.keys() : [] }
}

/** Runs in the page. The operations that it has asked for, although the peer does not list them as usable. */
async function unusableOperations(): Promise<string[]> {
  const { ask } = await import('/page/peer.js')
  const { operations: usable } = await ask('usable')

  const asked = [...globalThis.walker.requests.asked]
  return asked.filter((operation) => !usable.includes(operation)).map((operation) => `${operation} is not usable`)
}
