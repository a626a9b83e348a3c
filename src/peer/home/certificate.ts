// Reads and checks the TLS certificate that `tls.cert` and `tls.key` name, in the same way for every listener and for
// `doctor`.
import { createPrivateKey, X509Certificate } from 'node:crypto'
import { readFile } from 'node:fs/promises'
import { sentenceOf } from '../../base/errors.ts'
import { NodeError } from './errors.ts'

export type TlsSettings = Record<'tls.cert' | 'tls.key', string>

export interface Certificate {
  pem: { cert: Buffer | string; key: Buffer | string }
  x509: X509Certificate
}

/** Returns undefined if no certificate is configured. Throws CONFIG_INVALID. */
export async function readCertificate(settings: TlsSettings): Promise<Certificate | undefined> {
  if (!settings['tls.cert'] && !settings['tls.key']) return undefined

  const read = async (name: keyof TlsSettings): Promise<Buffer> => {
    if (!settings[name])
      throw new NodeError('CONFIG_INVALID', `TLS needs both tls.cert and tls.key, and ${name} is not set`)
    return await readFile(settings[name]).catch((error: unknown) => {
      throw new NodeError('CONFIG_INVALID', `${name} cannot be read: ${sentenceOf(error)}`)
    })
  }

  const pem = { cert: await read('tls.cert'), key: await read('tls.key') }
  const x509 = await parseCertificate(pem)
  if (typeof x509 === 'string')
    throw new NodeError('CONFIG_INVALID', `tls.cert and tls.key must be a certificate and its key in PEM: ${x509}`)

  return { pem, x509 }
}

/** Checks one of the two files before its setting is saved, when the other may still be missing. Throws CONFIG_INVALID. */
export async function requireReadable(name: keyof TlsSettings, path: string): Promise<void> {
  await readFile(path).catch((error: unknown) => {
    throw new NodeError('CONFIG_INVALID', `config: '${name}' must be a file that can be read: ${sentenceOf(error)}`)
  })
}

/** The certificate, or what is wrong with the pair. */
export async function parseCertificate({ cert, key }: Certificate['pem']): Promise<X509Certificate | string> {
  const { createSecureContext } = process.getBuiltinModule('node:tls')
  try {
    const x509 = new X509Certificate(cert)
    if (!x509.checkPrivateKey(createPrivateKey(key))) return 'the key belongs to another certificate'

    // TLS also reads the rest of the chain, and refuses weak keys.
    createSecureContext({ cert, key })
    return x509
  } catch (error) {
    return sentenceOf(error)
  }
}
