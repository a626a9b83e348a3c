// Serves the web page: the files in src/interfaces/page, the libraries they import, and the login route. The files
// contain no secrets and need no session; the API calls they make do. They are served without a build step.
import { createHash } from 'node:crypto'
import { readFile } from 'node:fs/promises'
import type { FastifyInstance } from 'fastify'
import * as commands from '../../advice/commands.ts'
import { advise } from '../../base/suggestions.ts'
import { NodeError } from '../../peer/home/errors.ts'
import type { PageLinks } from '../../peer/operations/page-links.ts'
import { sendText } from './compress.ts'
import { pageDirectory, pageTypes, readPageFile } from './page-files.ts'
import type { Sessions } from './sessions.ts'

export interface PageDeps {
  links: PageLinks
  sessions: Sessions
}

/**
 * The page's libraries by import name. `script` selects a plain script next to the package's entry point, and `end` is
 * appended to turn it into an ES module.
 */
const libraries: Record<string, { script?: string; end?: string }> = {
  preact: {},
  'preact/hooks': {},
  htm: {},
  'htm/preact': {},
  uplot: { script: 'uPlot.iife.min.js', end: '\nexport default uPlot' },
  uqr: {},
}

const importMap = JSON.stringify({
  imports: Object.fromEntries(Object.keys(libraries).map((name) => [name, `/page/lib/${name}.js`])),
})

/** The Content-Security-Policy header, which lets the page load nothing from other origins. */
function policy(): string {
  const importMapHash = createHash('sha256').update(importMap).digest('base64')
  return [
    "default-src 'none'",
    `script-src 'self' 'sha256-${importMapHash}'`,
    "style-src 'self'",
    "connect-src 'self'",
    "img-src 'self' blob:",
    "media-src 'self'",
    "frame-src 'self'",
    "base-uri 'none'",
    "form-action 'none'",
    "frame-ancestors 'none'",
  ].join('; ')
}

/** Whether a URL needs no session, which holds for the page's files and the login route. */
export function isOpen(address: string): boolean {
  const [url = ''] = address.split('?')
  return url === '/' || url.startsWith('/page/') || url === '/session' || url === '/favicon.ico'
}

export function servePage(app: FastifyInstance, { links, sessions }: PageDeps): void {
  servePageFiles(app, { isForDevices: false })

  links.onLogout = (salt) => sessions.endAll(salt)
  app.addHook('preHandler', async ({ url, body }, reply) => {
    // The browser that asks for the logout must learn whether it has been stored.
    const isLogout = url === '/api/v1/ui' && (body as { logout?: unknown } | undefined)?.logout === true
    if (isLogout) sessions.untrack(reply.raw)
  })

  app.post('/session', async (request, reply) => {
    const { key } = (request.body ?? {}) as { key?: unknown }
    if (typeof key !== 'string' || !links.use(key))
      throw new NodeError(
        'TOKEN_INVALID',
        advise`this link was used before, or is too old: '${commands.ui()}' makes a new one`,
      )

    const { cookie, pass } = sessions.begin(request.headers)
    return reply.headers({ ...commonHeaders, 'set-cookie': cookie }).send({ pass })
  })
}

/** Adds the routes of the page's files. `isForDevices` sets `data-device`, which selects the paired-device mode. */
export function servePageFiles(app: FastifyInstance, { isForDevices }: { isForDevices: boolean }): void {
  app.get('/', async (_request, reply) => {
    const file = await readFile(new URL('index.html', pageDirectory), 'utf8')
    const text = isForDevices ? file.replace('<html', '<html data-device') : file
    return reply
      .headers({
        ...commonHeaders,
        'content-security-policy': policy(),
        'content-type': 'text/html; charset=utf-8',
      })
      .send(text.replace('<!-- imports -->', () => `<script type="importmap">${importMap}</script>`))
  })

  app.get('/page/lib/*', async (request, reply) => {
    const name = (request.params as { '*': string })['*'].replace(/\.js$/, '')
    const library = Object.hasOwn(libraries, name) ? libraries[name] : undefined
    if (!library) return reply.callNotFound()

    const { script = '', end = '' } = library
    const text = await readFile(new URL(script, import.meta.resolve(name)), 'utf8')
    return await sendText(reply.headers({ ...commonHeaders, 'content-type': pageTypes['.js'] }), text + end)
  })

  app.get('/page/*', async (request, reply) => {
    const file = await readPageFile((request.params as { '*': string })['*'])
    if (!file) return reply.callNotFound()

    return await sendText(reply.headers({ ...commonHeaders, 'content-type': file.type }), file.bytes)
  })

  app.get('/favicon.ico', (_request, reply) => reply.redirect('/page/icon.svg'))
}

const commonHeaders = {
  // After an upgrade, browsers must not use cached files of the previous release.
  'cache-control': 'no-cache',
  'x-content-type-options': 'nosniff',
  'cross-origin-opener-policy': 'same-origin',
  'cross-origin-resource-policy': 'same-origin',
}
