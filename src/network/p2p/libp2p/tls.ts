// libp2p's TLS, the second security protocol of the open network. Servers of the public DHT must offer it.
//
// It must never be offered in a private network: only Noise proves the cluster secret.
import type { ConnectionEncrypter, SecuredConnection } from '@libp2p/interface'
import type { TLSComponents } from '@libp2p/tls'
import { lazy } from '../../../base/lazy.ts'
import { piecesOf } from './aes-records.ts'

export const tlsProtocol = '/tls/1.0.0'

/** Loads the package with the first handshake. It is large, and nearly all peers speak Noise. */
export function lazyTls(components: TLSComponents): ConnectionEncrypter {
  const load = lazy(async () => {
    const { tls } = await import('@libp2p/tls')
    return tls()(components)
  })

  return {
    protocol: tlsProtocol,
    secureInbound: async (stream, options) => withCopiedWrites(await (await load()).secureInbound(stream, options)),
    secureOutbound: async (stream, options) => withCopiedWrites(await (await load()).secureOutbound(stream, options)),
  }
}

/** Callers reuse their buffers once `send` has returned, but a TLS socket may encrypt them later. */
function withCopiedWrites(secured: SecuredConnection): SecuredConnection {
  const { connection } = secured
  const send = connection.send.bind(connection)

  connection.send = (data) => send(Buffer.concat(piecesOf(data)))
  return secured
}
