// Runs the reverse proxy configurations of docs/reference/links.md verbatim in front of a gateway. Downloads, ranges
// and passwords of links must work, and the rest of the gateway must be unreachable.
import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { existsSync } from 'node:fs'
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { reservedPort } from '../../twins/ports.ts'
import { until } from '../../twins/until.ts'
import { openLinks } from './links.ts'

const document = await readFile(new URL('../../../docs/reference/links.md', import.meta.url), 'utf8')

function example(language: string, changes: [string | RegExp, string][]): string {
  const [, text] = new RegExp(`\`\`\`${language}\\n([^]*?)\`\`\``).exec(document) ?? []
  assert.ok(text, `docs/reference/links.md has no example for ${language}`)
  return changes.reduce((changed, [old, replacement]) => {
    assert.notEqual(changed.replace(old, replacement), changed, `${old} is in the example`)
    return changed.replace(old, replacement)
  }, text)
}

interface WebServer {
  program: string
  /** What its example needs to run without a certificate, in a folder of its own. */
  config: (gateway: string, port: number, directory: string) => string
  args: (config: string) => string[]
}

const servers: Record<string, WebServer> = {
  Caddy: {
    program: '/usr/bin/caddy',
    config: (gateway, port) =>
      `{\n\tadmin off\n}\n${example('caddy', [
        ['files.example', `http://127.0.0.1:${port}`],
        ['127.0.0.1:8101', gateway],
      ])}`,
    args: (config) => ['run', '--adapter', 'caddyfile', '--config', config],
  },
  nginx: {
    program: '/usr/sbin/nginx',
    config(gateway, port, directory) {
      const server = example('nginx', [
        ['443 ssl', `127.0.0.1:${port}`],
        [/ssl_certificate.*\n/g, '\n'],
        ['127.0.0.1:8101', gateway],
      ])
      const places = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'].map(
        (kind) => `${kind}_temp_path ${directory}/${kind};`,
      )
      return `daemon off; pid ${directory}/pid; error_log ${directory}/log; events {} http { access_log off; ${places.join(' ')} ${server} }`
    },
    args: (config) => ['-c', config, '-e', `${config}.log`],
  },
}

for (const [name, { program, config, args }] of Object.entries(servers))
  test(`${name} passes links on as the documents say`, {
    skip: !existsSync(program) && `${program} is not installed`,
  }, async () => {
    const directory = await mkdtemp(join(tmpdir(), 'potluck-web-'))
    await using stack = new AsyncDisposableStack()
    stack.defer(() => rm(directory, { recursive: true, force: true }))
    const { links, gateway, file } = stack.use(await openLinks())
    const port = await reservedPort()
    const path = join(directory, 'config')
    await writeFile(path, config(new URL(gateway).host, port, directory))
    const running = spawn(program, args(path), { stdio: 'ignore', env: { HOME: directory, XDG_DATA_HOME: directory } })
    const ended = new Promise((resolve) => running.once('exit', resolve))
    stack.defer(async () => {
      running.kill()
      await ended
    })
    const site = `http://127.0.0.1:${port}`
    await until(`${name} answers`, async () => {
      assert.equal(running.exitCode, null, `${name} has ended`)
      return await fetch(site).then(
        () => true,
        () => false,
      )
    })
    const { url } = await links.create(String(file.cid), { password: 'sesame' })
    const place = url.replace(gateway, site)
    assert.equal((await fetch(`${place}/`, { headers: { accept: 'text/html' } })).status, 403)
    const body = new URLSearchParams({ password: 'sesame', to: '/' })
    const opened = await fetch(`${place}/`, {
      method: 'POST',
      headers: { accept: 'text/html' },
      body,
      redirect: 'manual',
    })
    assert.equal(opened.status, 303)
    const headers = { cookie: String(opened.headers.get('set-cookie')).split(';')[0]!, range: 'bytes=2-4' }
    const part = await fetch(`${place}/?raw`, { headers })
    assert.deepEqual([part.status, await part.text()], [206, Buffer.from(file.bytes).toString().slice(2, 5)])
    const behind = await fetch(`${site}/ipfs/${file.cid}?format=raw`)
    assert.equal((await behind.text()).includes(Buffer.from(file.bytes).toString()), false)
  })
