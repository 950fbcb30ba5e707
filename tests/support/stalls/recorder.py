"""Times each callback of this process's event loops. It imports nothing from the tests, because servers load it too.

asyncio runs all callbacks in `Handle._run`. uvloop's handles are compiled, so its callbacks are wrapped when they are
scheduled. That covers tasks, futures and timers, but not a protocol's methods, which get one read at a time.

A task's step has left its frames by the time that it is known to be slow. So a thread samples the stacks.
"""

import _thread
import asyncio
import gc
import json
import os
import sys
from collections import Counter
from contextlib import suppress
from functools import partial
from time import clock_gettime, pthread_getcpuclockid, sleep, thread_time

LIMIT_SECONDS = 0.05
SAMPLE_SECONDS = 0.01


class Step:
    """A callback that is running."""

    def __init__(self, thread):
        self.samples = []
        self.gc_seconds = 0.0
        self.began = thread_time()
        self._sampled = self.began
        self._thread = thread
        self._clock = pthread_getcpuclockid(thread)

    def sample(self):
        """Charge the CPU time since the last sample to the current stack. Another thread calls this."""
        with suppress(OSError):  # the thread has exited
            now = clock_gettime(self._clock)
            if now - self._sampled > SAMPLE_SECONDS / 2:
                self.samples.append((stack_of(self._thread), now - self._sampled))
                self._sampled = now


class Recorder:
    def __init__(self, path):
        self._path = path
        self._steps_by_thread = {}
        self._sampled_pid = None

    def run(self, callback, function, *arguments):
        """Call a function that runs the callback."""
        if self._sampled_pid != os.getpid():  # the thread would not survive a fork
            self._sampled_pid = os.getpid()
            _thread.start_new_thread(self._sample, ())
        thread = _thread.get_ident()
        step = self._steps_by_thread[thread] = Step(thread)
        try:
            return function(*arguments)
        finally:
            self._steps_by_thread.pop(thread, None)
            seconds = thread_time() - step.began
            if seconds > LIMIT_SECONDS:
                self._write(callback, step, seconds)

    def note_collection(self, phase, _info):
        step = self._steps_by_thread.get(_thread.get_ident())
        if step:
            step.gc_seconds += thread_time() if phase == "stop" else -thread_time()

    def _sample(self):
        while True:
            sleep(SAMPLE_SECONDS)
            for step in self._steps_by_thread.copy().values():
                step.sample()

    def _write(self, callback, step, seconds):
        seconds_by_stack = Counter()
        for stack, sampled_seconds in step.samples:
            seconds_by_stack[stack] += sampled_seconds
        record = {
            "ms": round(seconds * 1000),
            "gc_ms": round(step.gc_seconds * 1000),
            "callback": name_of(callback),
            "stacks": seconds_by_stack.most_common(),
            "test": os.environ.get("PYTEST_CURRENT_TEST", ""),
        }
        # A server may run as another user, or with other mounts.
        with suppress(OSError), open(self._path, "ab", buffering=0) as file:
            file.write(json.dumps(record).encode() + b"\n")


def stack_of(thread):
    """Return the frames of a thread's callback as `module:function:line`, outermost first."""
    frames = []
    frame = sys._current_frames().get(thread)
    while frame and frame.f_code is not Recorder.run.__code__:
        frames.append(f"{frame.f_globals.get('__name__')}:{frame.f_code.co_qualname}:{frame.f_lineno}")
        frame = frame.f_back
    return tuple(reversed(frames))


def name_of(callback):
    owner = getattr(callback, "__self__", None)
    named = owner.get_coro() if isinstance(owner, asyncio.Task) else callback
    return getattr(named, "__qualname__", type(named).__qualname__)


def recording_uvloop(recorder):
    """Return a subclass of uvloop's loop whose callbacks run in the recorder."""
    import uvloop

    def timed(callback):
        return partial(recorder.run, callback, callback)

    class Loop(uvloop.Loop):
        def call_soon(self, callback, *arguments, context=None):
            return super().call_soon(timed(callback), *arguments, context=context)

        def call_soon_threadsafe(self, callback, *arguments, context=None):
            return super().call_soon_threadsafe(timed(callback), *arguments, context=context)

        def call_later(self, delay, callback, *arguments, context=None):
            if delay < 0.001:  # uvloop may pass it to `call_soon`, and it must not be timed twice
                return super().call_later(delay, callback, *arguments, context=context)
            return super().call_later(delay, timed(callback), *arguments, context=context)

    return Loop


def install(path):
    """Record for the rest of this process's life, and in its forks."""
    recorder = Recorder(path)
    gc.callbacks.append(recorder.note_collection)
    run_handle = asyncio.Handle._run
    asyncio.Handle._run = lambda handle: recorder.run(handle._callback, run_handle, handle)
    with suppress(ImportError):  # core alone has no uvloop
        import uvloop

        uvloop.new_event_loop = recording_uvloop(recorder)
