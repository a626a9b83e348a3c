// Starts a peer and opens its page in a browser, for tests of the user interface.
import { mkdtemp, readFile, rm } from 'node:fs/promises'
import { createRequire } from 'node:module'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { Browser, BrowserContextOptions, Page } from 'playwright-core'
import type { Peer } from '../../../src/api/operations.ts'
import { systemClock } from '../../../src/base/clock.ts'
import { systemRandom } from '../../../src/base/random.ts'
import { openGateway } from '../../../src/interfaces/gateway/server.ts'
import { type ApiServer, openApiServer } from '../../../src/interfaces/http/server.ts'
import { Sessions } from '../../../src/interfaces/http/sessions.ts'
import type { Config } from '../../../src/peer/home/config.ts'
import { Home } from '../../../src/peer/home/home.ts'
import type { LocalPeer } from '../../../src/peer/operations/local-peer.ts'
import { openPeer } from '../../../src/peer/operations/open.ts'
import { isFirefox, launchBrowser } from './launch.ts'

export { browserPath, isFirefox, noBrowser, noChromium } from './launch.ts'

/** A busy machine is slow to draw. */
const patienceMs = 60_000

export const phone = { viewport: { width: 390, height: 844 } }

export class Viewer implements AsyncDisposable {
  readonly directory: string
  readonly peer: LocalPeer
  readonly #scope: AsyncDisposableStack
  readonly #browser: Browser
  #server: ApiServer | undefined
  #serve!: () => Promise<ApiServer>

  private constructor(directory: string, peer: LocalPeer, browser: Browser, scope: AsyncDisposableStack) {
    this.directory = directory
    this.peer = peer
    this.#browser = browser
    this.#scope = scope
  }

  /** `as` may show the page another peer than the one that is there. `isFirstRun`: the page begins with its guide. */
  static async open({
    as = (peer) => peer,
    isFirstRun = false,
    settings = {},
  }: {
    as?: (peer: LocalPeer) => Peer
    isFirstRun?: boolean
    settings?: Partial<Config>
  } = {}): Promise<Viewer> {
    await using scope = new AsyncDisposableStack()
    const directory = await mkdtemp(join(tmpdir(), 'potluck-page-'))
    scope.defer(() => rm(directory, { recursive: true, force: true }))
    const peer = scope.use(await open(directory, 'laptop', settings))
    if (!isFirstRun) await peer.overview.setup({ step: 'done' })
    const common = { host: '127.0.0.1', port: 0, token: 'token' }
    const page = { links: peer.page, sessions: new Sessions(systemRandom.bytes(32), systemClock) }
    const hosts = () => peer.settings
    const serve = (port: number) => openApiServer(as(peer), { ...common, port, version: '1', page, hosts })
    const server = await serve(0)
    peer.page.address = server.address
    const { reading, routing, links, thumbnails } = peer
    const shown = { ...common, network: peer.settings.network }
    const gateway = scope.use(await openGateway({ reading, routing, links, thumbnails, clock: systemClock }, shown))
    peer.page.gateway = gateway.address
    peer.opening.servedAt(gateway.address)
    server.serveLinks(gateway.answerLink)
    await scope.use(peer.opening.home).start(gateway.listenAtHome, '')
    const browser = await launchBrowser(patienceMs)
    scope.defer(() => browser.close())
    const viewer = new Viewer(directory, peer, browser, scope.move())
    viewer.#server = server
    viewer.#serve = () => serve(Number(new URL(server.address).port))
    return viewer
  }

  /** As if the peer had stopped, and later been started anew. */
  async stopServing(): Promise<void> {
    await this.#server?.[Symbol.asyncDispose]()
    this.#server = undefined
  }

  async serve(): Promise<void> {
    this.#server = await this.#serve()
  }

  /** Another machine of the same cluster. */
  async neighbour(name: string, terms = {}): Promise<LocalPeer> {
    const peer = await open(this.directory, name)
    await peer.join((await this.peer.invite(terms)).line)
    return peer
  }

  /** The page in a browser of its own, let in. It collects what went wrong in the page. `origin` is that of a tunnel or proxy. */
  async look({
    origin,
    ...options
  }: BrowserContextOptions & { origin?: string } = {}): Promise<{ page: Page; errors: string[] }> {
    const context = await this.#browser.newContext({ viewport: { width: 1440, height: 900 }, ...options })
    // Browsers allow this after a click, but the headless shell does not.
    if (!isFirefox) await context.grantPermissions(['clipboard-write'])
    await context.addInitScript(removeNewFeatures)
    context.setDefaultTimeout(patienceMs)
    const page = await context.newPage()
    const errors: string[] = []
    page.on('pageerror', (error) => errors.push(String(error)))
    page.on('console', (message) => {
      if (message.type() === 'error') errors.push(`${message.text()} ${message.location().url}`)
    })
    const { url } = await this.peer.ui()
    await page.goto(origin ? `${origin}/${new URL(url).hash}` : url)
    // `goto` can return before the page has read the key from its address.
    await page.locator('#page > *').first().waitFor({ state: 'attached' })
    return { page, errors }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.stopServing()
    await this.#scope[Symbol.asyncDispose]()
  }
}

export function open(directory: string, name: string, settings: Partial<Config> = {}): Promise<LocalPeer> {
  const flags = { listen: ['/ip4/127.0.0.1/tcp/0'], mdns: false, upnp: false, name, ...settings }
  return openPeer({ home: new Home(join(directory, `home of ${name}`)), online: true, doing: 'start', flags })
}

/** Runs in the page. Safari 16.4, the oldest supported, has none of these. */
function removeNewFeatures(): void {
  for (const [owner, ...names] of [
    [Object, 'groupBy'],
    [Map, 'groupBy'],
    [Promise, 'withResolvers', 'try'],
    [AbortSignal, 'any'],
    [URL, 'canParse', 'parse'],
    [Set.prototype, 'union', 'intersection', 'difference'],
    [ReadableStream.prototype, 'values', Symbol.asyncIterator],
  ])
    for (const name of names) delete owner[name]
}

const axe = createRequire(import.meta.url).resolve('axe-core')

/** What the accessibility checker finds, a line each; and whether something is wider than the screen. */
export async function findingsOf(page: Page): Promise<string[]> {
  // The policy of the page forbids a script element, but not this.
  if (!(await page.evaluate(() => 'axe' in globalThis))) await page.evaluate(`${await readFile(axe, 'utf8')}\n;0`)
  return await page.evaluate(async () => {
    const { axe } = globalThis as unknown as { axe: { run(): Promise<{ violations: Violation[] }> } }
    interface Violation {
      id: string
      nodes: { html: string; failureSummary: string }[]
    }
    const { violations } = await axe.run()
    const wide = document.documentElement.scrollWidth - innerWidth
    return [
      ...violations.flatMap(({ id, nodes }) =>
        nodes.map(({ html, failureSummary }) => `${id}: ${html} ${failureSummary}`),
      ),
      ...(wide > 0 ? [`the page is ${wide} pixels wider than the screen`] : []),
    ]
  })
}
