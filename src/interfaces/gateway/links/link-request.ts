// A request for a path below `/link/`, as the gateway's server passes it to serve.ts. It has the request's data, and
// the function that sends the reply.
import type { Reply } from '../reply.ts'
import type { UploadRequest } from './upload.ts'

export interface LinkRequest extends UploadRequest {
  url: string
  /** The remote IP address of the connection. */
  address: string
  /** The fields of a submitted password form. */
  form: URLSearchParams | undefined
  send(reply: Reply): Promise<void>
  /** Whether the response headers have been sent. */
  hasBegun(): boolean
}
