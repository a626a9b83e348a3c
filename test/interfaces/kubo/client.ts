// The API listener of a real peer, and plain requests to Kubo's RPC and the Pinning Service API on it.
import { openApiServer } from '../../../src/interfaces/http/server.ts'
import { eventually } from '../../twins/cluster.ts'

export const token = 'the-token-of-the-api'
export const multipartType = 'multipart/form-data; boundary=frontier'

/** Each part is `[filename, content, { name, type }]`; without content it is a directory. */
export function multipart(parts) {
  const pieces = parts.flatMap(([filename, content, { name = 'file', type = undefined } = {}]) => [
    `--frontier\r\nContent-Disposition: form-data; name="${name}"; filename="${encodeURIComponent(filename)}"\r\n`,
    `Content-Type: ${type ?? (content === undefined ? 'application/x-directory' : 'application/octet-stream')}\r\n\r\n`,
    content ?? '',
    '\r\n',
  ])
  return Buffer.concat([...pieces, '--frontier--\r\n'].map((piece) => Buffer.from(piece)))
}

export function clientOf(address, secret = token) {
  const send = (method, path, body = undefined, headers = {}) =>
    fetch(address + path, { method, body, headers: { authorization: `Bearer ${secret}`, ...headers } })
  const post = (call, parts = undefined) =>
    send('POST', `/api/v0/${call}`, parts && multipart(parts), parts && { 'content-type': multipartType })
  /** The lines of the answer. A failure is thrown with its status. */
  const rpc = async (call, parts = undefined) => {
    const response = await post(call, parts)
    const lines = (await response.text()).split('\n').flatMap((line) => (line ? [JSON.parse(line)] : []))
    if (!response.ok) throw Object.assign(new Error(lines[0].Message), { status: response.status, type: lines[0].Type })
    return lines
  }
  const pins = async (method, path = '', body = undefined) => {
    const response = await send(method, `/pins${path}`, body && JSON.stringify(body))
    const text = await response.text()
    return { http: response.status, ...(text && JSON.parse(text)) }
  }
  return {
    send,
    post,
    rpc,
    pins,
    add: async (content, query = '') => (await rpc(`add?${query}`, [['file', content]])).at(-1).Hash,
    reaches: (id, status) =>
      eventually(`the request is ${status}`, async () => (await pins('GET', `/${id}`)).status === status),
  }
}

export async function serve({ peer }) {
  const server = await openApiServer(peer, { host: '127.0.0.1', port: 0, token, version: 'test', rpc: peer.rpc })
  const withKey = async (name, options = {}) => clientOf(server.address, (await peer.keys.create(name, options)).secret)
  return { ...server, ...clientOf(server.address), withKey }
}

/** The `files/*` calls of a client. */
export function treeOf({ rpc, post }) {
  const files = async (call, parts = undefined) => (await rpc(`files/${call}`, parts))[0]
  return {
    files,
    write: (path, content, query = '') => files(`write?arg=${path}&create=true&${query}`, [['', content]]),
    read: async (path) => await (await post(`files/read?arg=${path}`)).text(),
    stat: (path) => files(`stat?arg=${path}`),
    names: async (path) => ((await files(`ls?arg=${path}`)).Entries ?? []).map(({ Name }) => Name),
  }
}
