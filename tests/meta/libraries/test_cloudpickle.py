"""The Executor sends cloudpickle's two source files to its workers, and changes two tables of its Pickler."""

import inspect
import pickle
import subprocess
import sys
from pathlib import Path
from types import FunctionType

import cloudpickle

from windlass_run.executor.link import pack


def test_two_modules_and_the_standard_library_suffice(tmp_path):
    (tmp_path / "cloudpickle").mkdir()
    for module in (cloudpickle, cloudpickle.cloudpickle):
        (tmp_path / "cloudpickle" / Path(module.__file__).name).write_text(inspect.getsource(module))
    program = "import pickle, sys; function, arguments, _ = pickle.load(sys.stdin.buffer); print(function(*arguments))"
    call = pack(lambda number: number + 1, (1,), {})
    assert subprocess.check_output([sys.executable, "-S", "-E", "-c", program], input=call, cwd=tmp_path) == b"2\n"


def test_a_function_of_main_gets_the_receivers_globals():
    main = vars(sys.modules["__main__"])
    function, _, _ = pickle.loads(pack(FunctionType((lambda: None).__code__, main), (), {}))
    assert function.__globals__ is main


def test_code_is_pickled_with_marshal():
    call = pack(lambda: None, (), {})
    assert b"\x07marshal" in call  # the module's name, after its length
    assert pickle.loads(call)[0].__code__.co_filename == __file__
