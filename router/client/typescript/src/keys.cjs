// An idempotency key is a UUIDv7. The client builds it from character codes, because crypto.randomUUID and concatenation
// create several strings for each key, which the garbage collector must copy while the call is queued.

/** @import * as api from '../stockade.cjs' */

/** In this layout, t is a digit of the time, r is a random digit, and v has the variant and two random bits. */
const keyLayout = 'tttttttt-tttt-7rrr-vrrr-rrrrrrrrrrrr'
const hexDigits = '0123456789abcdef'
const variantDigits = '89ab'
/** The number of random bytes that the client requests at once. It is small, because clones of a process share the unused ones. */
const randomPoolSize = 2_048

/** @type {(symbol: string) => number[]} */
const positionsInKey = (symbol) => [...keyLayout].flatMap((other, position) => (other === symbol ? [position] : []))

/** Generates idempotency keys. */
class KeyGenerator {
  #timePositions = positionsInKey('t')
  #randomPositions = positionsInKey('r')
  #variantPosition = keyLayout.indexOf('v')
  /** The character codes of the latest key. */
  #codes = Array.from(keyLayout, (symbol) => symbol.charCodeAt(0))
  /** The time of the latest key. The keys of one millisecond share its digits, which are slow to format. */
  #time = Number.NaN
  /** The first key fills the pool, because edge runtimes provide no random values while a module loads. */
  #randomPool = new Uint8Array(randomPoolSize)
  #usedRandomBytes = randomPoolSize

  next() {
    this.#setTime(Date.now())
    for (const position of this.#randomPositions) this.#codes[position] = this.#randomCode(hexDigits)
    this.#codes[this.#variantPosition] = this.#randomCode(variantDigits)
    return String.fromCharCode(...this.#codes)
  }

  /** @type {(time: number) => void} */
  #setTime(time) {
    if (time === this.#time) return
    this.#time = time
    const digits = time.toString(16).padStart(this.#timePositions.length, '0')
    for (const [index, position] of this.#timePositions.entries()) this.#codes[position] = digits.charCodeAt(index)
  }

  /**
   * Returns the character code of a random digit. The number of digits must be a power of two.
   *
   * @type {(digits: string) => number}
   */
  #randomCode(digits) {
    if (this.#usedRandomBytes === randomPoolSize) {
      crypto.getRandomValues(this.#randomPool)
      this.#usedRandomBytes = 0
    }
    const byte = /** @type {number} */ (this.#randomPool[this.#usedRandomBytes++])
    return digits.charCodeAt(byte & (digits.length - 1))
  }
}

const keyGenerator = new KeyGenerator()

/** @type {typeof api.newKey} */
const newKey = () => keyGenerator.next()

module.exports = { newKey }
