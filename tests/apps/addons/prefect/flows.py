from prefect import flow


@flow(log_prints=True)
def multiply(factor: int):
    print(f"The product is {factor * 7}.")
