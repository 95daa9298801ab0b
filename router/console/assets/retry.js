// Retries of requests that the server has rejected for a temporary reason, without changing anything.

const RETRY_INTERVAL_MS = 1000;

// retryOn calls send until it no longer fails with the given error code, or until limitMs have passed.
export async function retryOn(code, limitMs, send) {
  const deadline = performance.now() + limitMs;
  for (;;) {
    try {
      return await send();
    } catch (error) {
      if (error.code !== code || performance.now() >= deadline) throw error;
    }
    await new Promise((resolve) => setTimeout(resolve, RETRY_INTERVAL_MS));
  }
}
