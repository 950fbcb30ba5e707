"""A notice board. psycopg finds the database through PGHOST, PGUSER, PGPASSWORD and PGDATABASE."""

import asyncio
import json
import os
import re
import socket
from pathlib import Path

from psycopg import AsyncConnection
from psycopg.rows import dict_row
from starlette.applications import Starlette
from starlette.exceptions import HTTPException
from starlette.responses import FileResponse, JSONResponse, Response, StreamingResponse
from starlette.routing import Route, WebSocketRoute

POD = socket.gethostname()
VERSION = os.environ.get("VERSION", "1")
MAX_NOTE_LENGTH = 200
UPLOADS = Path("/uploads")


async def query(statement, *parameters):
    """Run one statement on a new connection, and return its rows. A busy site would use psycopg_pool."""
    async with await AsyncConnection.connect(row_factory=dict_row) as connection:
        cursor = await connection.execute(statement, parameters)
        return await cursor.fetchall()


async def index(_request):
    return JSONResponse({"title": os.environ["TITLE"], "version": VERSION, "pod": POD})


async def list_notes(_request):
    return JSONResponse(await query("SELECT id, text FROM notes ORDER BY id DESC LIMIT 100"))


async def add_note(request):
    text = (await request.body()).decode(errors="replace")
    if not 0 < len(text) <= MAX_NOTE_LENGTH or not text.isprintable():
        raise HTTPException(400, f"a note is one line of 1 to {MAX_NOTE_LENGTH} characters")
    (note,) = await query("INSERT INTO notes (text) VALUES (%s) RETURNING id, text", text)
    return JSONResponse(note, status_code=201)


def upload_path(request):
    name = request.path_params["name"]
    if not UPLOADS.is_dir() or not re.fullmatch(r"\w[-\w.]{0,99}", name, re.ASCII):
        raise HTTPException(404)
    return UPLOADS / name


async def put_file(request):
    """Store a file in the volume of replicated.yaml, and announce it. Closing the file makes it durable."""
    path = upload_path(request)
    await asyncio.to_thread(path.write_bytes, await request.body())
    (note,) = await query("INSERT INTO notes (text) VALUES (%s) RETURNING id, text", f"New file: {path.name}")
    return JSONResponse(note, status_code=201)


def get_file(request):
    """Send it as a download, so that no upload runs as a page of this site."""
    path = upload_path(request)
    if not path.is_file():
        raise HTTPException(404)
    return FileResponse(path, filename=path.name)


async def events(_request):
    """Send the number of notes every second, as server-sent events."""

    async def counts():
        while True:
            (row,) = await query("SELECT count(*) FROM notes")
            yield f"data: {json.dumps({'notes': row['count'], 'pod': POD})}\n\n"
            await asyncio.sleep(1)

    return StreamingResponse(counts(), media_type="text/event-stream")


async def echo(websocket):
    await websocket.accept()
    async for text in websocket.iter_text():
        await websocket.send_json({"echo": text, "pod": POD})


async def health(_request):
    """Respond without the database: its failure would otherwise restart all pods, or take them all out of service."""
    return Response("ok")


app = Starlette(
    routes=[
        Route("/", index),
        Route("/notes", list_notes),
        Route("/notes", add_note, methods=["POST"]),
        Route("/files/{name}", get_file),
        Route("/files/{name}", put_file, methods=["PUT"]),
        Route("/events", events),
        WebSocketRoute("/echo", echo),
        Route("/healthz", health),
    ]
)
