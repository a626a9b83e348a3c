// A WebDAV server on a real peer, and a client that sends requests exactly as given.
import { execFile, spawnSync } from 'node:child_process'
import { request } from 'node:http'
import { buffer } from 'node:stream/consumers'
import { childrenOf, parseXml, textOf } from '../../../src/interfaces/http/xml.ts'
import { openWebdav } from '../../../src/interfaces/webdav/server.ts'

export const basic = (user, secret) => `Basic ${Buffer.from(`${user}:${secret}`).toString('base64')}`

export async function serve(machine, options = {}) {
  const key = options.key ?? (await machine.peer.keys.create('dav'))
  const server = await openWebdav(machine.peer, { address: '127.0.0.1:0', clock: options.clock })
  const { port } = new URL(server.address)
  const authorization = basic(key.name, key.secret)
  const begin = (method, path, headers = {}) =>
    request({ host: '127.0.0.1', port, method, path, agent: false, headers: { authorization, ...headers } })
  const send = (method, path, headers = {}, body = undefined) => {
    const sent = begin(method, path, headers)
    const answer = answerOf(sent)
    sent.end(body)
    return answer
  }
  const status = async (...given) => (await send(...given)).status
  return { url: server.address, key, begin, send, status, [Symbol.asyncDispose]: server[Symbol.asyncDispose] }
}

export async function answerOf(sent) {
  const response = await new Promise((resolve, reject) => sent.on('response', resolve).on('error', reject))
  const bytes = await buffer(response)
  return { status: response.statusCode, headers: response.headers, bytes, text: bytes.toString() }
}

/** By href, the text of each property that was found, or else its status. */
export function propertiesIn({ bytes }) {
  const root = parseXml(bytes, { bytesMax: 2 ** 30, depthMax: 50, elementsMax: 2 ** 30 })
  const first = (parent, name) => childrenOf(parent, name, 'DAV:')[0]
  const valuesOf = (propstat) => {
    const status = Number(textOf(first(propstat, 'status')).split(' ')[1])
    return childrenOf(first(propstat, 'prop')).map((one) => [one.name, status === 200 ? textOf(one) : status])
  }
  const rowOf = (response) => [
    textOf(first(response, 'href')),
    Object.fromEntries(childrenOf(response, 'propstat').flatMap(valuesOf)),
  ]
  return Object.fromEntries(childrenOf(root).map(rowOf))
}

/** The reason to skip a test, or false. */
export const without = (program) => spawnSync(program, ['--version']).error && `${program} is not installed`

/** Resolves with all output, also if the program fails. */
export function run(program, args, options = {}) {
  return new Promise((resolve) =>
    execFile(program, args, { timeout: 100_000, ...options }, (error, stdout, stderr) =>
      resolve({ isOk: !error, output: stdout + stderr }),
    ),
  )
}
