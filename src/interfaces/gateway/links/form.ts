// The two kinds of request body that links accept: files, and the password form. The gateway and web links tell them
// apart in the same way.
import { gatewayLimits } from '../limits.ts'
import { Refused } from '../reply.ts'

export function hasFiles(method: string, contentType = ''): boolean {
  return method === 'PUT' || (method === 'POST' && /^multipart\//i.test(contentType))
}

/** Reads the URL-encoded password form of a link. Throws Refused if it is too large. */
export async function formIn(body: AsyncIterable<Uint8Array>): Promise<URLSearchParams> {
  let text = ''
  for await (const piece of body) {
    text += Buffer.from(piece).toString('latin1')
    if (text.length > gatewayLimits.linkFormBytesMax) throw new Refused(413, 'the password form is too large')
  }

  return new URLSearchParams(text)
}
