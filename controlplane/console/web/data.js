// Hooks that bring the server's data to a page. Each returns `{data, error}`, and asks again on a new connection.

import { call, connection, encode, open } from "./connection.js";
import { store } from "./store.js";
import { useEffect, useLayoutEffect, useState } from "./view.js";

const RETRY_MS = 2000;
const TYPING_MS = 250;

/** Counts the changes that this tab has made, so that lists can reload after each. */
export const writes = store(0);

export function useStore(store) {
  const [value, setValue] = useState(store.get());
  useLayoutEffect(() => store.follow(setValue), [store]);
  return value;
}

/**
 * Runs `begin` whenever `key`, `refresh` or the connection is new. It gets a function that shows a result, and returns one that stops it.
 * The result for another key is never shown, and a lost connection leaves the last one, under its banner.
 */
function useSource(key, refresh, begin) {
  const { state, epoch } = useStore(connection);
  const [shown, setShown] = useState({});
  useLayoutEffect(() => {
    if (!key || state !== "live") return;
    let isWanted = true;
    const stop = begin((result) => isWanted && result.error?.code !== "ConnectionLost" && setShown({ ...result, key }));
    return () => {
      isWanted = false;
      stop();
    };
  }, [key, refresh, state, epoch]);
  return shown.key === key ? shown : {};
}

/** Loads something that `key` names; nothing without a key. `typed` waits for a pause in typing. */
export function useLoad(key, load, { every, refresh, typed } = {}) {
  return useSource(key && JSON.stringify(key), refresh, (show) => {
    let timer = setTimeout(ask, typed ? TYPING_MS : 0);
    async function ask() {
      const result = await load().then(
        (data) => ({ data }),
        (error) => ({ error }),
      );
      show(result);
      const pause = isPassing(result.error) ? RETRY_MS : every * 1000;
      if (timer && pause) timer = setTimeout(ask, pause);
    }
    return () => (timer = clearTimeout(timer));
  });
}

/** Makes one call that only reads; none without an input. */
export const useCall = (operation, input, options) => useLoad(input && [operation, input], () => call(operation, input), options);

/** Follows a live call. `fold` adds an answer to the earlier ones; without it the newest counts. */
export function useLive(operation, input, fold = (_, answer) => answer) {
  return useSource(input && operation + encode(input), undefined, (show) => {
    let running, timer;
    function begin() {
      let data;
      running = open(
        operation,
        input,
        (answer) => show({ data: (data = fold(data, answer)) }),
        (error) => {
          show({ data, error, done: true });
          if (isPassing(error)) timer = setTimeout(begin, RETRY_MS);
        },
      );
    }
    begin();
    return () => {
      clearTimeout(timer);
      running.cancel();
    };
  });
}

const isPassing = (error) => ["ServiceUnavailable", "ThrottlingException"].includes(error?.code);

/** Asks whether the user may make these calls, each `[action, input]`. The last answer stands while the next is on its way. */
export function usePermission(calls) {
  const [permission, setPermission] = useState();
  const check = ([action, input]) => call("CheckPermission", { action, input: encode(input) });
  const { data, error } = useLoad(calls, () => Promise.all(calls.map(check)), { typed: permission });
  useEffect(() => {
    const refusal = error?.message ?? data?.find(Boolean);
    if (data || error) setPermission({ allowed: !refusal, refusal });
  }, [data, error]);
  return permission ?? {};
}

/** Draws the component again every so many seconds. */
export function useTick(seconds) {
  const [, setTick] = useState(0);
  useEffect(() => {
    const timer = setInterval(() => setTick(Date.now()), seconds * 1000);
    return () => clearInterval(timer);
  }, [seconds]);
}
